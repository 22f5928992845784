package s3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// retrieveTimeout bounds one attempt to get credentials, including any credential_process.
const retrieveTimeout = 5 * time.Minute

// provider gets credentials from the single source that the configuration selects. A
// provider chain would hide that source's errors and send anonymous requests.
//
// It reads the files again whenever the credentials have expired, and for every request if
// they have no expiry time, so that keys can be rotated while a node runs. Errors in the
// files therefore surface at a request: the node still starts, and raises an alarm.
type provider struct {
	credentials.Expiry
	endpoint string // the configured S3 endpoint when the store was opened
	process  credentialProcess
}

func (p *provider) Retrieve() (credentials.Value, error) {
	return p.RetrieveWithCredContext(&credentials.CredContext{})
}

func (p *provider) RetrieveWithCredContext(given *credentials.CredContext) (credentials.Value, error) {
	shared, selected, err := selectProfile()
	if err != nil {
		return credentials.Value{}, err
	}
	if selected.endpoint("s3") != p.endpoint {
		return credentials.Value{}, fmt.Errorf("the endpoint of the AWS profile %q has changed; restart to use it", selected.name)
	}
	ctx, cancel := context.WithTimeout(cmp.Or(given.Context, context.Background()), retrieveTimeout)
	defer cancel()
	r := resolver{shared, selected, &p.process, &credentials.CredContext{Client: given.Client, Endpoint: given.Endpoint, Context: ctx}}
	v, err := r.find()
	if err == nil && !v.Expiration.IsZero() {
		p.SetExpiration(v.Expiration, credentials.DefaultExpiryWindow)
	}
	return v, err
}

// resolver makes one attempt to get credentials.
type resolver struct {
	shared   sharedConfig
	selected profile
	process  *credentialProcess
	cc       *credentials.CredContext
}

func (r resolver) find() (credentials.Value, error) {
	named := profileFromEnv() != ""
	platformRole := cmp.Or(os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE"), os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"), os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI")) != ""
	switch {
	case os.Getenv("AWS_ACCESS_KEY_ID") != "":
		v, err := new(credentials.EnvAWS).RetrieveWithCredContext(r.cc)
		if v.SecretAccessKey == "" {
			err = errors.New("AWS_ACCESS_KEY_ID is set, but AWS_SECRET_ACCESS_KEY is not")
		}
		return v, err
	case named && r.selected.hasCredentials():
		return r.ofProfile(r.selected, nil)
	case platformRole:
		return new(credentials.IAM).RetrieveWithCredContext(r.cc)
	case r.selected.hasCredentials() || isTrue("AWS_EC2_METADATA_DISABLED"):
		return r.ofProfile(r.selected, nil)
	case named:
		return new(credentials.IAM).RetrieveWithCredContext(r.cc)
	}
	// Nothing is configured. Without an instance role, requests are anonymous.
	return (&credentials.Chain{Providers: []credentials.Provider{&credentials.IAM{}}}).RetrieveWithCredContext(r.cc)
}

func (s settings) hasKeys() bool {
	return s["aws_access_key_id"] != "" || s["aws_secret_access_key"] != ""
}

func (s settings) hasSSO() bool { return s["sso_role_name"] != "" || s["sso_account_id"] != "" }

func (s settings) hasCredentials() bool {
	return s.hasKeys() || s.hasSSO() || cmp.Or(s["role_arn"], s["credential_process"], s["sso_session"], s["sso_start_url"]) != ""
}

// ofProfile returns a profile's credentials, in the AWS CLI's order of precedence. via lists
// the profiles whose source_profile led here.
func (r resolver) ofProfile(p profile, via []string) (v credentials.Value, err error) {
	switch {
	case p.settings["role_arn"] != "" && (len(via) == 0 || !p.hasKeys()):
		return r.assumeRole(p, via)
	case p.hasSSO():
		v, err = r.fromSSO(p)
	case p.inCredentials.hasKeys():
		v, err = p.inCredentials.keys()
	case p.settings["credential_process"] != "":
		v, err = r.process.credentials(r.cc.Context, p.settings["credential_process"])
	case p.inConfig.hasKeys():
		v, err = p.inConfig.keys()
	default:
		return v, fmt.Errorf("no AWS credentials in the environment or the profile %q", p.name)
	}
	if err != nil {
		return v, fmt.Errorf("AWS profile %q: %w", p.name, err)
	}
	v.SignerType = credentials.SignatureV4
	return v, nil
}

func (s settings) keys() (credentials.Value, error) {
	v := credentials.Value{
		AccessKeyID: s["aws_access_key_id"], SecretAccessKey: s["aws_secret_access_key"],
		SessionToken: cmp.Or(s["aws_security_token"], s["aws_session_token"]),
	}
	if v.AccessKeyID == "" || v.SecretAccessKey == "" {
		return v, errors.New("aws_access_key_id and aws_secret_access_key must both be set, in the same file")
	}
	return v, nil
}

// assumeRole gets the credentials of a profile's role from STS.
func (r resolver) assumeRole(p profile, via []string) (v credentials.Value, err error) {
	s := p.settings
	if s["source_profile"] == "" || s["mfa_serial"] != "" || slices.Contains(via, p.name) {
		return v, fmt.Errorf("AWS profile %q: role_arn requires a source_profile with credentials and can't be used with mfa_serial; "+
			"otherwise use a profile with 'credential_process = aws configure export-credentials --profile %s'", p.name, p.name)
	}
	source, err := r.shared.profile(s["source_profile"])
	if err == nil {
		v, err = r.ofProfile(source, append(via, p.name))
	}
	if err == nil {
		region := cmp.Or(regionFromEnv(), r.selected.settings["region"], "us-east-1")
		role := credentials.STSAssumeRole{
			STSEndpoint: cmp.Or(r.selected.endpoint("sts"), serviceURL("sts", region)),
			Options: credentials.STSAssumeRoleOptions{
				AccessKey: v.AccessKeyID, SecretKey: v.SecretAccessKey, SessionToken: v.SessionToken,
				Location: region, RoleARN: s["role_arn"], RoleSessionName: cmp.Or(s["role_session_name"], "syncsh"), ExternalID: s["external_id"],
			},
		}
		role.Options.DurationSeconds, _ = strconv.Atoi(s["duration_seconds"]) // 0 selects the default
		v, err = role.RetrieveWithCredContext(r.cc)
	}
	if err != nil {
		return v, fmt.Errorf("assume role %s: %w", s["role_arn"], err)
	}
	return v, nil
}

// partitionDomains maps region prefixes to their domains, where those aren't amazonaws.com.
var partitionDomains = map[string]string{
	"cn-": "amazonaws.com.cn", "eusc-": "amazonaws.eu", "eu-isoe-": "cloud.adc-e.uk",
	"us-iso-": "c2s.ic.gov", "us-isob-": "sc2s.sgov.gov", "us-isof-": "csp.hci.ic.gov",
}

// serviceURL returns Amazon's endpoint for a service in a region.
func serviceURL(service, region string) string {
	domain := "amazonaws.com"
	for prefix, other := range partitionDomains {
		if strings.HasPrefix(region, prefix) {
			domain = other
		}
	}
	return "https://" + service + "." + region + "." + domain
}
