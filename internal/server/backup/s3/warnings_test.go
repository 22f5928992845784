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
`
	for variables, want := range map[string]string{
		"":                         "",
		local:                      "",
		"AWS_CONFIG_FILE=mistyped": "AWS_CONFIG_FILE is ignored: open mistyped",
		local + "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS=true": "the AWS setting ignore_configured_endpoint_urls",
		"AWS_IGNORE_CONFIGURED_ENDPOINT_URLS=true":         "",
		"AWS_PROFILE=fips": "the AWS setting use_fips_endpoint",
		"AWS_PROFILE=fips AWS_USE_FIPS_ENDPOINT=false": "",
	} {
		t.Run(variables, func(t *testing.T) {
			setAWSConfig(t, config, "", strings.Fields(variables)...)
			if got := strings.Join(ignoredSettings(), "\n"); !strings.HasPrefix(got, want) || (want == "" && got != "") {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}
