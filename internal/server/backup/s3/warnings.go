package s3

import (
	"cmp"
	"context"
	"fmt"
	"os"

	"github.com/aws/aws-sdk-go-v2/aws"
)

// Warnings returns the AWS settings that have no effect, although they are meant to change
// where the backups go, or how they get there.
func (*Store) Warnings() []string { return ignoredSettings() }

func ignoredSettings() (warnings []string) {
	s, _ := loadSettings(context.Background()) // the first request reports any error
	for _, variable := range []string{"AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE"} {
		if path := os.Getenv(variable); path != "" {
			if _, err := os.ReadFile(expandHome(path)); err != nil {
				warnings = append(warnings, fmt.Sprintf("%s is ignored: %v", variable, err))
			}
		}
	}
	if s.endpoint() != "" && aws.ToBool(cmp.Or(s.env.IgnoreConfiguredEndpoints, s.profile.IgnoreConfiguredEndpoints)) {
		warnings = append(warnings, "the AWS setting ignore_configured_endpoint_urls is not supported, so the configured endpoint is used")
	}
	if s.endpoint() == "" && cmp.Or(s.env.UseFIPSEndpoint, s.profile.UseFIPSEndpoint) == aws.FIPSEndpointStateEnabled {
		warnings = append(warnings, "the AWS setting use_fips_endpoint is not supported; set AWS_ENDPOINT_URL_S3 to the FIPS endpoint")
	}
	return warnings
}
