package s3

import (
	"fmt"
	"os"
	"strings"
)

// Warnings returns the AWS settings that have no effect, although they are meant to change
// where the backups go, or how they get there.
func (*Store) Warnings() []string { return ignoredSettings() }

func ignoredSettings() (warnings []string) {
	_, p, _ := selectProfile() // the first request reports any error
	endpoint := p.endpoint("s3")
	for _, variable := range []string{"AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE"} {
		if path := os.Getenv(variable); path != "" {
			if _, err := os.ReadFile(expandHome(path)); err != nil {
				warnings = append(warnings, fmt.Sprintf("%s is ignored: %v", variable, err))
			}
		}
	}
	if endpoint != "" && p.enables("ignore_configured_endpoint_urls") {
		warnings = append(warnings, "the AWS setting ignore_configured_endpoint_urls is not supported, so the configured endpoint is used")
	}
	if endpoint == "" && p.enables("use_fips_endpoint") {
		warnings = append(warnings, "the AWS setting use_fips_endpoint is not supported; set AWS_ENDPOINT_URL to the FIPS endpoint")
	}
	return warnings
}

// enables reports whether a setting is true, in its variable or else in the profile.
func (s settings) enables(name string) bool {
	if variable := "AWS_" + strings.ToUpper(name); os.Getenv(variable) != "" {
		return isTrue(variable)
	}
	return strings.EqualFold(s[name], "true")
}
