package s3

import (
	"fmt"
	"os"
	"strings"
)

// foreignEndpointVariables are what other programs read instead of AWS_ENDPOINT_URL.
var foreignEndpointVariables = []string{"AWS_ENDPOINT", "AWS_S3_ENDPOINT", "AWS_S3_ENDPOINT_URL", "S3_ENDPOINT", "S3_ENDPOINT_URL"}

// Warnings returns the AWS settings that have no effect, although they are meant to change
// where the backups go, or how they get there.
func (*Store) Warnings() []string { return ignoredSettings() }

func ignoredSettings() (warnings []string) {
	shared, p, err := selectProfile()
	if name := profileFromEnv(); name != "" && name != "default" && err == nil { // otherwise the first request reports the error
		if _, err := shared.profile(name); err != nil {
			warnings = append(warnings, fmt.Sprintf("only the AWS variables are used, because %v", err))
		}
	}
	endpoint := p.endpoint("s3")
	for _, variable := range []string{"AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE"} {
		if path := os.Getenv(variable); path != "" {
			if _, err := os.ReadFile(expandHome(path)); err != nil {
				warnings = append(warnings, fmt.Sprintf("%s is ignored: %v", variable, err))
			}
		}
	}
	for _, variable := range foreignEndpointVariables {
		if endpoint == "" && os.Getenv(variable) != "" {
			warnings = append(warnings, fmt.Sprintf("%s is ignored, so s3:// means Amazon S3; set AWS_ENDPOINT_URL for another service", variable))
		}
	}
	if endpoint != "" && p.enables("ignore_configured_endpoint_urls") {
		warnings = append(warnings, "the AWS setting ignore_configured_endpoint_urls is not supported, so the configured endpoint is used")
	}
	if endpoint == "" && p.enables("use_fips_endpoint") {
		warnings = append(warnings, "the AWS setting use_fips_endpoint is not supported; set AWS_ENDPOINT_URL to the FIPS endpoint")
	}
	return append(warnings, ignoredDurations(shared, p)...)
}

// ignoredDurations warns of each invalid duration_seconds in the chain of roles that starts at p.
func ignoredDurations(shared sharedConfig, p profile) (warnings []string) {
	for seen := map[string]bool{}; p.settings["role_arn"] != "" && !seen[p.name]; {
		seen[p.name] = true
		if _, valid := p.roleSeconds(); !valid {
			warnings = append(warnings, fmt.Sprintf("duration_seconds in the AWS profile %q is ignored: %q is not a number of seconds", p.name, p.settings["duration_seconds"]))
		}
		source, err := shared.profile(p.settings["source_profile"])
		if err != nil { // the first request reports it
			break
		}
		p = source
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
