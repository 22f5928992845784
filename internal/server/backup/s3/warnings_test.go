package s3

import (
	"strings"
	"testing"
)

// The test only reads settings. It opens no store and sends no request.
func TestIgnoredSettings(t *testing.T) {
	const local = "AWS_ENDPOINT_URL=http://127.0.0.1:1 "
	const config = `
[profile fips]
use_fips_endpoint = true
[profile hour]
role_arn = a
source_profile = hour
duration_seconds = 1h
[profile chain]
role_arn = b
source_profile = hour
duration_seconds = 900
`
	for variables, want := range map[string]string{
		"":                              "",
		local:                           "",
		"AWS_CONFIG_FILE=mistyped":      "AWS_CONFIG_FILE is ignored: open mistyped",
		"S3_ENDPOINT=localhost":         "S3_ENDPOINT is ignored",
		local + "S3_ENDPOINT=localhost": "",
		local + "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS=true": "the AWS setting ignore_configured_endpoint_urls",
		"AWS_IGNORE_CONFIGURED_ENDPOINT_URLS=true":         "",
		local + "AWS_ACCESS_KEY_ID=a AWS_PROFILE=typo":     "only the AWS variables are used",
		"AWS_PROFILE=hour":  `duration_seconds in the AWS profile "hour" is ignored: "1h"`,
		"AWS_PROFILE=chain": `duration_seconds in the AWS profile "hour"`,
		"AWS_PROFILE=fips":  "the AWS setting use_fips_endpoint",
		"AWS_PROFILE=fips AWS_USE_FIPS_ENDPOINT=false": "",
	} {
		t.Run(variables, func(t *testing.T) {
			for _, name := range foreignEndpointVariables {
				t.Setenv(name, "")
			}
			setAWSConfig(t, config, "", strings.Fields(variables)...)
			if got := strings.Join(ignoredSettings(), "\n"); !strings.HasPrefix(got, want) || want == "" && got != "" {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}
