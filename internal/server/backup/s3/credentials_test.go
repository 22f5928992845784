package s3

import (
	"crypto/sha1"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
)

// mockSources stands in for every service that issues credentials. The access key names the service.
func mockSources(w http.ResponseWriter, r *http.Request) {
	const role = `{"Code": "Success", "AccessKeyId": %q, "SecretAccessKey": "s", "Expiration": "2100-01-01T00:00:00Z"}`
	switch r.URL.Path {
	case "/container":
		fmt.Fprintf(w, role, "container")
	case "/latest/api/token":
		w.Header().Set("X-Aws-Ec2-Metadata-Token-Ttl-Seconds", "60")
		fmt.Fprint(w, "token")
	case "/latest/meta-data/iam/security-credentials/":
		fmt.Fprint(w, "role")
	case "/latest/meta-data/iam/security-credentials/role":
		fmt.Fprintf(w, role, "instance")
	case "/federation/credentials":
		fmt.Fprintf(w, `{"roleCredentials": {"accessKeyId": "sso-%s", "secretAccessKey": "s", "expiration": 4102444800000}}`, r.Header.Get("X-Amz-Sso_bearer_token"))
	default:
		fmt.Fprint(w, `<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>
			<AccessKeyId>web</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken/><Expiration>2100-01-01T00:00:00Z</Expiration>
			</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`)
	}
}

// The sources are tried in the order that docs/reference/BACKUP.md gives.
func TestOrderOfSources(t *testing.T) {
	mock := httptest.NewServer(http.HandlerFunc(mockSources))
	defer mock.Close()
	noRole := httptest.NewServer(http.NotFoundHandler())
	defer noRole.Close()
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("USERPROFILE", home)
	writeFile(t, filepath.Join(home, "token"), "token")
	writeFile(t, filepath.Join(home, ".aws/sso/cache", fmt.Sprintf("%x.json", sha1.Sum([]byte("work")))), `{"accessToken": "token", "expiresAt": "2100-01-01T00:00:00Z"}`)
	const profiles = `
[profile bare]
region = mars-1
[profile session]
sso_session = work
sso_account_id = 1
sso_role_name = r
[sso-session work]
sso_region = mars-1
sso_start_url = start
[profile start]
sso_start_url = work
sso_region = mars-1
sso_account_id = 1
sso_role_name = r
`
	sources := map[string][]string{
		"env":       {"AWS_ACCESS_KEY_ID=env", "AWS_SECRET_ACCESS_KEY=s"},
		"web":       {"AWS_WEB_IDENTITY_TOKEN_FILE=" + filepath.Join(home, "token"), "AWS_ROLE_ARN=role"},
		"container": {"AWS_CONTAINER_CREDENTIALS_FULL_URI=" + mock.URL + "/container"},
		"no-role":   {"AWS_EC2_METADATA_SERVICE_ENDPOINT=" + noRole.URL},
	}
	for _, profile := range []string{"named", "bare", "session", "start"} {
		sources[profile] = []string{"AWS_PROFILE=" + profile}
	}
	for given, want := range map[string]string{
		"env named web container default": "env s",
		"named web container default":     "named s",
		"session web container default":   "sso-token s",
		"start web container default":     "sso-token s",
		"bare web container default":      "web s",
		"web container default":           "web s",
		"bare container default":          "container s",
		"container default":               "container s",
		"default":                         "default s",
		"bare default":                    "instance s",
		"":                                "instance s",
		"no-role":                         "", // anonymous
	} {
		t.Run(given, func(t *testing.T) {
			variables := []string{"AWS_ENDPOINT_URL=http://127.0.0.1:1", "AWS_ENDPOINT_URL_STS=" + mock.URL, "AWS_ENDPOINT_URL_SSO=" + mock.URL, "AWS_EC2_METADATA_SERVICE_ENDPOINT=" + mock.URL}
			var credentials string
			for source := range strings.FieldsSeq(given) {
				variables = append(variables, sources[source]...)
				if source == "named" || source == "default" {
					credentials += fmt.Sprintf("[%s]\naws_access_key_id = %[1]s\naws_secret_access_key = s\n", source)
				}
			}
			setAWSConfig(t, profiles, credentials, variables...)
			t.Setenv("AWS_EC2_METADATA_DISABLED", "false") // the service is one of the mocks
			if got, want := resolveConfig(), strings.TrimSpace("127.0.0.1:1 "+want); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		})
	}
}

// A profile's role is assumed at the service that AWS_ENDPOINT_URL names, but the token of a web
// identity is never sent there. The test makes no request.
func TestEndpointOfRoles(t *testing.T) {
	const general = "http://127.0.0.1:1"
	setAWSConfig(t, `
[profile role]
role_arn = writer
source_profile = keys
[profile keys]
aws_access_key_id = id
aws_secret_access_key = s
[profile web]
role_arn = writer
web_identity_token_file = token
`, "", "AWS_ENDPOINT_URL="+general)
	for profile, want := range map[string]string{"role": general, "web": ""} {
		t.Setenv("AWS_PROFILE", profile)
		s, err := loadSettings(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		got := "no client"
		note := func(client any) {
			if client, ok := client.(*sts.Client); ok {
				got = aws.ToString(client.Options().BaseEndpoint)
			}
		}
		_, err = config.LoadDefaultConfig(t.Context(), s.loadOptions, func(o *config.LoadOptions) error {
			ours := o.AssumeRoleCredentialOptions
			o.AssumeRoleCredentialOptions = func(o *stscreds.AssumeRoleOptions) {
				ours(o)
				note(o.Client)
			}
			o.WebIdentityRoleCredentialOptions = func(o *stscreds.WebIdentityRoleOptions) { note(o.Client) }
			return nil
		})
		if err != nil || got != want {
			t.Errorf("%s: STS is at %q, want %q; error: %v", profile, got, want, err)
		}
	}
}
