package s3

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"
)

// sharedConfig is the content of ~/.aws/config and ~/.aws/credentials. minio-go reads only
// keys, SSO and credential_process from them.
type sharedConfig struct {
	config, credentials *ini.File
	err                 error // set if either file is malformed
}

func loadSharedConfig() (c sharedConfig) {
	load := func(variable, name string) *ini.File {
		path := os.Getenv(variable)
		if home, err := os.UserHomeDir(); path == "" && err == nil {
			path = filepath.Join(home, ".aws", name)
		}
		file, err := ini.LoadSources(ini.LoadOptions{AllowNestedValues: true, SpaceBeforeInlineComment: true}, path)
		if err == nil {
			return file
		}
		// Ignore unreadable files: a service may have no access to its home directory.
		// Don't wrap a parse error, because it quotes a line that may contain a secret.
		if _, unreadable := errors.AsType[*fs.PathError](err); !unreadable {
			c.err = fmt.Errorf("%s is not a valid AWS configuration file", path)
		}
		return ini.Empty()
	}
	c.config, c.credentials = load("AWS_CONFIG_FILE", "config"), load("AWS_SHARED_CREDENTIALS_FILE", "credentials")
	return c
}

// profile holds one profile's settings. Per-service keys look like "s3.endpoint_url".
type profile map[string]string

// profile returns the named profile, or nil if it does not exist.
func (c sharedConfig) profile(name string) (p profile) {
	add := func(file *ini.File, sectionName string) {
		section, err := file.GetSection(sectionName)
		if err != nil {
			return
		}
		if p == nil {
			p = profile{}
		}
		for _, key := range section.Keys() {
			p[key.Name()] = key.Value()
			for _, nested := range key.NestedValues() {
				name, value, _ := strings.Cut(nested, "=")
				p[key.Name()+"."+strings.TrimSpace(name)] = strings.TrimSpace(value)
			}
		}
	}
	if name == "default" {
		add(c.config, name)
	}
	add(c.config, "profile "+name)
	add(c.credentials, name)
	add(c.config, "services "+p["services"])
	return p
}

// endpoint returns the configured URL of a service, or "" for AWS.
func (p profile) endpoint(service string) string {
	return cmp.Or(os.Getenv("AWS_ENDPOINT_URL_"+strings.ToUpper(service)), os.Getenv("AWS_ENDPOINT_URL"), p[service+".endpoint_url"], p["endpoint_url"])
}

func regionFromEnv() string { return cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION")) }

// bucketRegion returns the configured region, or "" to make minio-go look it up. A lookup
// is preferred to the profile's region wherever the global endpoint supports one. The
// profile's region may be wrong for the bucket, and unlike the AWS CLI, minio-go does not
// follow the resulting redirect.
func (p profile) bucketRegion() string {
	if r := p["region"]; p.endpoint("s3") != "" || strings.HasPrefix(r, "cn-") || strings.Count(r, "-") > 2 { // as in us-gov-west-1
		return cmp.Or(regionFromEnv(), r)
	}
	return regionFromEnv()
}

func newClient() (*minio.Client, error) {
	shared, name := loadSharedConfig(), cmp.Or(os.Getenv("AWS_PROFILE"), "default")
	p := shared.profile(name)
	endpoint, err := url.Parse(cmp.Or(p.endpoint("s3"), "https://s3.amazonaws.com"))
	if err != nil || endpoint.Scheme != "http" && endpoint.Scheme != "https" || endpoint.Host == "" || strings.Trim(endpoint.Path, "/") != "" {
		return nil, errors.New("AWS_ENDPOINT_URL (or the profile's endpoint_url) must have the form http[s]://HOST[:PORT]")
	}
	secure := endpoint.Scheme == "https"
	transport, err := newTransport(secure, cmp.Or(os.Getenv("AWS_CA_BUNDLE"), p["ca_bundle"]))
	if err != nil {
		return nil, err
	}
	client, err := minio.New(endpoint.Host, &minio.Options{
		Creds: credentials.New(shared.findCredentials(name)), Secure: secure, Transport: transport, MaxRetries: attempts, Region: p.bucketRegion(),
	})
	if err != nil {
		return nil, err
	}
	client.SetS3EnableDualstack(isTrue("AWS_USE_DUALSTACK_ENDPOINT"))
	return client, nil
}

func newTransport(secure bool, bundle string) (*http.Transport, error) {
	transport, err := minio.DefaultTransport(secure)
	if err != nil {
		return nil, err
	}
	if limitIdleTime(transport); !secure || bundle == "" {
		return transport, nil
	}
	pem, err := os.ReadFile(bundle)
	if err != nil {
		return nil, fmt.Errorf("AWS_CA_BUNDLE: %w", err)
	}
	transport.TLSClientConfig.RootCAs = x509.NewCertPool()
	if !transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("AWS_CA_BUNDLE: %s has no PEM certificate", bundle)
	}
	return transport, nil
}

func isTrue(variable string) bool { return strings.EqualFold(os.Getenv(variable), "true") }

// findCredentials returns the single credential source that the configuration selects. A
// provider chain would hide that source's errors and send anonymous requests. Errors are
// deferred to the first request, so that the node still starts and raises an alarm.
func (c sharedConfig) findCredentials(name string) credentials.Provider {
	p, named := c.profile(name), os.Getenv("AWS_PROFILE") != ""
	platformRole := cmp.Or(os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE"), os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"), os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI")) != ""
	switch {
	case os.Getenv("AWS_ACCESS_KEY_ID") != "":
		return &credentials.EnvAWS{}
	case named && (p == nil || p.hasCredentials() || c.err != nil):
		return c.credentialsOf(name, p, nil)
	case platformRole:
		return &credentials.IAM{}
	case p.hasCredentials() || c.err != nil || isTrue("AWS_EC2_METADATA_DISABLED"):
		return c.credentialsOf(name, p, nil)
	case named:
		return &credentials.IAM{}
	}
	return &credentials.Chain{Providers: []credentials.Provider{&credentials.FileAWSCredentials{}, &credentials.IAM{}}}
}

func (p profile) hasCredentials() bool {
	return cmp.Or(p["role_arn"], p["aws_access_key_id"], p["credential_process"], p["sso_session"], p["sso_start_url"]) != ""
}

// credentialsOf returns a profile's credentials, following source_profile. The selected
// argument is the profile that the user chose, and via lists the profiles already visited.
func (c sharedConfig) credentialsOf(name string, selected profile, via []string) credentials.Provider {
	p := c.profile(name)
	switch {
	case c.err != nil:
		return &refused{err: c.err}
	case !p.hasCredentials():
		return &refused{err: fmt.Errorf("no AWS credentials in the environment or the profile %q", name)}
	case p["role_arn"] == "" || len(via) > 0 && p["aws_access_key_id"] != "":
		return &credentials.FileAWSCredentials{Profile: name}
	case p["source_profile"] == "" || p["mfa_serial"] != "" || slices.Contains(via, name):
		return &refused{err: fmt.Errorf("AWS profile %q: role_arn requires a source_profile with credentials and can't be used with mfa_serial; "+
			"otherwise use a profile with 'credential_process = aws configure export-credentials --profile %s'", name, name)}
	}
	region := cmp.Or(regionFromEnv(), selected["region"], "us-east-1")
	endpoint := "https://sts." + region + ".amazonaws.com"
	if strings.HasPrefix(region, "cn-") {
		endpoint += ".cn"
	}
	role := &assumedRole{source: credentials.New(c.credentialsOf(p["source_profile"], selected, append(via, name)))}
	role.STSEndpoint = cmp.Or(selected.endpoint("sts"), endpoint)
	role.Options = credentials.STSAssumeRoleOptions{
		Location: region, RoleARN: p["role_arn"], RoleSessionName: cmp.Or(p["role_session_name"], "syncsh"), ExternalID: p["external_id"],
	}
	role.Options.DurationSeconds, _ = strconv.Atoi(p["duration_seconds"])
	return role
}

// assumedRole gets a role's credentials from STS. Its source credentials may also expire.
type assumedRole struct {
	credentials.STSAssumeRole
	source *credentials.Credentials
}

func (r *assumedRole) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	v, err := r.source.GetWithContext(cc)
	if err == nil {
		r.Options.AccessKey, r.Options.SecretKey, r.Options.SessionToken = v.AccessKeyID, v.SecretAccessKey, v.SessionToken
		v, err = r.STSAssumeRole.RetrieveWithCredContext(cc)
	}
	if err != nil {
		err = fmt.Errorf("assume role %s: %w", r.Options.RoleARN, err)
	}
	return v, err
}

// refused is a credentials provider that always fails, so that no request is sent.
type refused struct {
	credentials.Expiry
	err error
}

func (r *refused) Retrieve() (credentials.Value, error) { return credentials.Value{}, r.err }

func (r *refused) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return r.Retrieve()
}
