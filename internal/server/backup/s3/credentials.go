package s3

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/ec2rolecreds"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/smithy-go/logging"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// retrieveTimeout bounds one attempt to get credentials, including any credential_process.
const retrieveTimeout = 5 * time.Minute

// provider gives minio-go the credentials that AWS's library finds.
//
// It reads the files again whenever the credentials have expired, and for every request if
// they have no expiry time, so that keys can be rotated while a node runs. Errors in the
// files therefore surface at a request: the node still starts, and raises an alarm.
type provider struct {
	credentials.Expiry
	endpoint string // the configured S3 endpoint when the store was opened

	// A credential_process may be slow, or prompt for a password, so it must not run for every request.
	fromProcess atomic.Pointer[lastingKeys]
}

// lastingKeys are credentials without an expiry time, and the profile that led to them.
type lastingKeys struct {
	profile config.SharedConfig
	value   credentials.Value
}

func (p *provider) Retrieve() (credentials.Value, error) {
	return p.RetrieveWithCredContext(&credentials.CredContext{})
}

func (p *provider) RetrieveWithCredContext(given *credentials.CredContext) (credentials.Value, error) {
	ctx, cancel := context.WithTimeout(cmp.Or(given.Context, context.Background()), retrieveTimeout)
	defer cancel()
	s, err := loadSettings(ctx)
	if err != nil {
		return credentials.Value{}, err
	}
	if s.endpoint() != p.endpoint {
		return credentials.Value{}, errors.New("the endpoint of the AWS profile has changed; restart to use it")
	}
	if last := p.fromProcess.Load(); last != nil && reflect.DeepEqual(last.profile, s.profile) {
		return last.value, nil
	}
	found, err := s.credentials(ctx)
	if err != nil {
		return credentials.Value{}, err
	}
	v := credentials.Value{AccessKeyID: found.AccessKeyID, SecretAccessKey: found.SecretAccessKey, SessionToken: found.SessionToken}
	switch {
	case !found.HasKeys():
		v.SignerType = credentials.SignatureAnonymous
	case found.CanExpire:
		p.SetExpiration(found.Expires, credentials.DefaultExpiryWindow)
	case found.Source == processcreds.ProviderName:
		p.fromProcess.Store(&lastingKeys{s.profile, v})
	}
	return v, nil
}

// forgetOnRejection is a transport that makes a credential_process run again once a request has
// been rejected. A node would otherwise need a restart after its keys were rotated.
type forgetOnRejection struct {
	http.RoundTripper
	provider *provider
}

func (t forgetOnRejection) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := t.RoundTripper.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	switch response.StatusCode {
	case http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden: // S3 reports ExpiredToken with 400
		t.provider.fromProcess.Store(nil)
	}
	return response, nil
}

// credentials returns those of the first source that is configured. They are empty if nothing is,
// and there is no instance role.
func (s settings) credentials(ctx context.Context) (aws.Credentials, error) {
	if s.env.Credentials.HasKeys() {
		return s.env.Credentials, nil
	}
	loaded, err := config.LoadDefaultConfig(ctx, s.loadOptions)
	if errors.Is(err, config.AssumeRoleTokenProviderNotSetError{}) {
		err = fmt.Errorf("mfa_serial is not supported; use a profile with 'credential_process = aws configure export-credentials --profile %s'", s.profile.Profile)
	}
	if err != nil {
		return aws.Credentials{}, fmt.Errorf("AWS credentials: %w", err)
	}
	found, err := loaded.Credentials.Retrieve(ctx)
	if err == nil {
		return found, nil
	}
	if aws.IsCredentialsProvider(loaded.Credentials, &ec2rolecreds.Provider{}) {
		if s.env.SharedConfigProfile == "" && s.env.EC2IMDSClientEnableState != imds.ClientDisabled {
			return aws.Credentials{}, nil
		}
		return found, fmt.Errorf("no AWS credentials in the environment or the profile %q: %w", s.profileName(), err)
	}
	if _, ok := errors.AsType[*processcreds.ProviderError](err); ok {
		return found, processError(err)
	}
	return found, fmt.Errorf("AWS credentials: %w", err)
}

// processError replaces the library's error about a credential_process, which may quote the secrets
// that the process printed.
func processError(err error) error {
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return fmt.Errorf("credential_process: %w", exit)
	}
	if start, ok := errors.AsType[*exec.Error](err); ok {
		return fmt.Errorf("credential_process: %w", start)
	}
	return errors.New("credential_process: expected JSON with Version 1, AccessKeyId and SecretAccessKey, and any Expiration in RFC 3339 format")
}

// loadOptions sets the options with which the library selects a source of credentials.
func (s settings) loadOptions(o *config.LoadOptions) error {
	o.SharedConfigFiles = []string{s.configFile()}
	o.SharedCredentialsFiles = []string{s.credentialsFile()}
	// In the manual's order, a named profile comes before a role of EKS or ECS, and the default profile
	// after it. The library would put a web identity before both profiles, and a container's role after both.
	switch named := s.env.SharedConfigProfile; {
	case named != "" && s.profileHasCredentials():
		o.SharedConfigProfile = named
	case named == "" && s.env.WebIdentityTokenFilePath == "" && cmp.Or(s.env.ContainerCredentialsRelativePath, s.env.ContainerCredentialsEndpoint) != "":
		o.SharedConfigFiles = []string{}
		o.SharedCredentialsFiles = []string{}
	}
	pem, err := s.caBundle()
	if pem != nil {
		o.CustomCABundle = bytes.NewReader(pem)
	}
	o.DefaultRegion = "us-east-1"
	o.Logger = logging.Nop{}
	o.HTTPClient = awshttp.NewBuildableClient().WithTransportOptions(func(t *http.Transport) {
		t.DisableKeepAlives = true // a stopped node must not leak goroutines
	})
	o.ProcessCredentialOptions = func(o *processcreds.Options) { o.Timeout = retrieveTimeout }
	o.AssumeRoleCredentialOptions = s.roleOptions
	return err
}

func (s settings) profileHasCredentials() bool {
	p := s.profile
	return p.Credentials.HasKeys() || cmp.Or(p.RoleARN, p.CredentialProcess, p.SSOSessionName, p.SSOStartURL, p.SSOAccountID, p.LoginSession) != ""
}

// roleOptions sets the options for a profile's role. As in the AWS CLI, the general endpoint applies
// to it, because another S3 service has roles of its own.
func (s settings) roleOptions(o *stscreds.AssumeRoleOptions) {
	o.RoleSessionName = cmp.Or(o.RoleSessionName, "syncsh")
	general := cmp.Or(s.env.BaseEndpoint, s.profile.BaseEndpoint)
	if client, ok := o.Client.(*sts.Client); ok && client.Options().BaseEndpoint == nil && general != "" {
		o.Client = sts.New(client.Options(), func(o *sts.Options) { o.BaseEndpoint = &general })
	}
}
