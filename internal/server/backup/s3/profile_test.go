package s3

import (
	"crypto/sha1"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// TestMain routes every HTTP request for a non-loopback host to a local proxy, which refuses the
// request and fails the test run. Even faulty code therefore can't reach Amazon or an instance
// metadata service.
func TestMain(m *testing.M) {
	var escaped atomic.Bool
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintln(os.Stderr, "refused a request for", r.Host)
		escaped.Store(true)
		w.WriteHeader(http.StatusForbidden)
	}))
	for name, value := range map[string]string{"HTTP_PROXY": proxy.URL, "HTTPS_PROXY": proxy.URL, "NO_PROXY": ""} {
		os.Setenv(name, value)
		os.Setenv(strings.ToLower(name), value)
	}
	code := m.Run()
	proxy.Close()
	if escaped.Load() {
		code = 1
	}
	os.Exit(code)
}

// fakeSSOPortal is a fake AWS single sign-on portal. It is an HTTP transport that responds by
// itself, without making a connection.
type fakeSSOPortal struct{}

func (fakeSSOPortal) RoundTrip(r *http.Request) (*http.Response, error) {
	body := fmt.Sprintf(`{"roleCredentials":{"accessKeyId":"%s","secretAccessKey":"%s","expiration":4102444800000}}`,
		strings.ReplaceAll(r.URL.String(), "https://", ""), r.Header.Get("x-amz-sso_bearer_token"))
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(body))}, nil
}

// resolveConfig returns the endpoint and the credentials that a request would use, or the error.
// It makes no connection.
func resolveConfig() string {
	client, err := newClient()
	if err != nil {
		return err.Error()
	}
	_, p, _ := selectProfile()
	v, err := (&provider{endpoint: p.endpoint("s3")}).RetrieveWithCredContext(&credentials.CredContext{Client: &http.Client{Transport: fakeSSOPortal{}}})
	if err != nil {
		return err.Error()
	}
	return strings.TrimSpace(fmt.Sprintln(client.EndpointURL().Host, v.AccessKeyID, v.SecretAccessKey, v.SessionToken))
}

func TestProfileFiles(t *testing.T) {
	const (
		local   = "endpoint_url = http://127.0.0.1:1\n"
		keys    = "aws_access_key_id = id\naws_secret_access_key = secret\n"
		envKeys = "AWS_ACCESS_KEY_ID=env AWS_SECRET_ACCESS_KEY=secret "
		usual   = "127.0.0.1:1 id secret"
	)
	for name, c := range map[string]struct{ config, credentials, variables, want string }{
		"a dot does not inherit": {"[profile shop.prod]\n" + local, "[shop]\n" + keys, "AWS_PROFILE=shop.prod", `no AWS credentials in the environment or the profile "shop.prod"`},
		"nor its endpoint":       {"[profile shop]\n" + local, "[shop.prod]\n" + keys, "AWS_PROFILE=shop.prod", "s3.amazonaws.com id secret"},
		"punctuation in secret":  {"[default]\n" + local, "[default]\naws_access_key_id=id\naws_secret_access_key=a#b;c #d=%(e)s\\\n", "", `127.0.0.1:1 id a#b;c #d=%(e)s\`},
		"quoted name":            {"[profile  'my shop']\n" + local + keys, "", "AWS_PROFILE=my_shop", usual},
		"case and colons":        {"[default]\nEndpoint_URL: http://127.0.0.1:1\n" + keys, "", "", usual},
		"BOM, CR, comments":      {"\ufeff# a\r[default] ; b\r ; c\rendpoint_url = http://127.0.0.1:1 # d\r", "[default]\n" + keys, "", usual},
		"quoted values":          {"[default]\n" + local + "aws_access_key_id = 'id'\naws_secret_access_key = \"secret\"\n", "", "", usual},
		"indentation":            {"[default]\n region = x\n   " + local + keys, "", "", usual},
		"nested settings":        {"[default]\ns3 =\n  endpoint_url = http://127.0.0.1:1\n\n  aws_access_key_id = no\n" + keys, "", "", usual},
		"DEFAULT section":        {"[DEFAULT]\n" + local + "[profile a]\n" + keys, "", "AWS_DEFAULT_PROFILE=a", usual},
		"keys from one file":     {"[default]\n" + local + keys + "aws_session_token = stale\n", "[default]\n" + keys, "", usual},
		"half of the keys":       {"[default]\n" + local, "[default]\naws_access_key_id = id\n", "", "must both be set"},
		"half of the variables":  {"[default]\n" + local + keys, "", "AWS_ACCESS_KEY_ID=env", "AWS_SECRET_ACCESS_KEY is not"},

		// Each of these mistakes must be an error, not a silent fallback to Amazon's endpoint.
		"mistyped profile":  {"[profile shop]\n" + local, "", envKeys + "AWS_PROFILE=shpo", `the AWS profile "shpo" does not exist`},
		"missing prefix":    {"[shop]\n" + local, "", envKeys + "AWS_PROFILE=shop", "it needs a section [profile shop]"},
		"mistyped services": {"[default]\nservices = lcoal\n" + keys, "", "", "no section [services lcoal]"},
		"malformed line":    {"[default]\n" + local + "hunter2\n", "", envKeys, "line 3 is neither a [section] nor NAME = VALUE"},
		"no section":        {local, "", envKeys, "line 1 comes before the first [section]"},
		"UTF-16":            {"\xff\xfe[\x00", "", envKeys, "UTF-16"},
		"files not needed":  {"hunter2", "", envKeys + "AWS_PROFILE=shpo AWS_ENDPOINT_URL=http://127.0.0.1:2", "127.0.0.1:2 env secret"},

		"SSO session": {"[default]\n" + local + "sso_session = work\nsso_account_id = 1\nsso_role_name = r\n[sso-session work]\nsso_region = cn-north-1\n", "", "",
			"127.0.0.1:1 portal.sso.cn-north-1.amazonaws.com.cn/federation/credentials?account_id=1&role_name=r token"},
		"SSO start URL": {"[default]\n" + local + "sso_start_url = work\nsso_region = eu-west-1\nsso_account_id = 1\nsso_role_name = r\n", "", "",
			"127.0.0.1:1 portal.sso.eu-west-1.amazonaws.com/federation/credentials?account_id=1&role_name=r token"},
		"SSO logged out": {"[default]\nsso_session = home\nsso_account_id = 1\nsso_role_name = r\n", "", "", "run 'aws sso login'"},
	} {
		t.Run(name, func(t *testing.T) {
			setAWSConfig(t, c.config, c.credentials, strings.Fields(c.variables)...)
			t.Setenv("AWS_PROFILE", strings.ReplaceAll(os.Getenv("AWS_PROFILE"), "_", " "))
			home := t.TempDir()
			t.Setenv("HOME", home)
			t.Setenv("USERPROFILE", home)
			writeFile(t, filepath.Join(home, ".aws/sso/cache", fmt.Sprintf("%x.json", sha1.Sum([]byte("work")))), `{"accessToken":"token"}`)
			got := resolveConfig()
			if isError := !strings.HasPrefix(c.want, "127.") && !strings.HasPrefix(c.want, "s3."); got != c.want && !(isError && strings.Contains(got, c.want)) {
				t.Errorf("got %s, want %s", got, c.want)
			}
			if strings.Contains(got, "hunter2") {
				t.Errorf("the error quotes the file: %s", got)
			}
		})
	}
}

func writeFile(t *testing.T, path, text string) {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
}

func TestCredentialProcess(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the helper is a shell script")
	}
	helper := filepath.Join(t.TempDir(), "my tools", "helper")
	writeFile(t, helper, `#!/bin/sh
[ "$1" != fail ] || { echo locked >&2; exit 3; }
echo "{\"Version\": ${VERSION:-1}, \"AccessKeyId\": \"process\", \"SecretAccessKey\": \"$#:$1\"}"`)
	for line, want := range map[string]string{
		`"HELPER"`:                "process 0:",
		`'HELPER' "a #b" c`:       "process 2:a #b",
		"\"HELPER\"\n  --role=a":  "process 1:--role=a",
		`"HELPER" $HOME`:          "process 1:$HOME",
		`"HELPER" fail`:           `exit status 3: "locked"`,
		`"HELPER`:                 "a closing quote is missing",
		`env VERSION=2 "HELPER"`:  "expected JSON with Version 1",
		`"HELPER" 'hunter2", "x'`: "expected JSON",
	} {
		// The profile has both static keys and a credential_process. The process must take
		// precedence.
		setAWSConfig(t, "[profile shop.prod]\naws_access_key_id = id\naws_secret_access_key = s\ncredential_process = "+strings.ReplaceAll(line, "HELPER", helper),
			"[shop]\naws_access_key_id = other\naws_secret_access_key = s\n", "AWS_PROFILE=shop.prod", "AWS_ENDPOINT_URL=http://127.0.0.1:1")
		if got := resolveConfig(); !strings.Contains(got, want) || strings.Contains(got, "hunter2") {
			t.Errorf("%s: got %s, want %s", line, got, want)
		}
	}
}

func TestSplitWords(t *testing.T) {
	for _, c := range []struct {
		text  string
		posix bool
		want  []string
	}{
		{`a\ b  '' "c\"\\\d"'\e'f`, true, []string{"a b", "", `c"\\d\ef`}},
		{`"C:\My Tools\a.exe" it's \\host \"`, false, []string{`C:\My Tools\a.exe`, "it's", `\\host`, `"`}},
	} {
		if got, err := splitWords(c.text, c.posix); err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s: %q, %v", c.text, got, err)
		}
	}
}

// When the keys in the AWS config file change, an open store signs its next request with the new
// keys. If the endpoint changes too, the request fails with an error that asks for a restart.
func TestKeysAreReadAgain(t *testing.T) {
	var key atomic.Value
	mock := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		key.Store(r.Header.Get("Authorization"))
		io.WriteString(w, listing)
	}))
	defer mock.Close()
	config := func(endpoint, id string) string {
		return fmt.Sprintf("[default]\nregion = x\nendpoint_url = %s\naws_access_key_id = %s\naws_secret_access_key = s\n", endpoint, id)
	}
	setAWSConfig(t, config(mock.URL, "first"), "")
	s := openMock(t, mock)
	for _, id := range []string{"first", "second"} {
		writeFile(t, os.Getenv("AWS_CONFIG_FILE"), config(mock.URL, id))
		if _, err := s.List(t.Context()); err != nil || !strings.Contains(key.Load().(string), "Credential="+id) {
			t.Errorf("%s: signed with %v, %v", id, key.Load(), err)
		}
	}
	writeFile(t, os.Getenv("AWS_CONFIG_FILE"), config("http://127.0.0.1:1", "third"))
	if _, err := s.List(t.Context()); err == nil || !strings.Contains(err.Error(), "restart") {
		t.Errorf("after a change of endpoint: %v", err)
	}
}

// A credential_process that prints no Expiration runs once. It runs again after the service has
// rejected its keys, which may have been rotated.
func TestCredentialProcessRunsOnce(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the helper is a shell script")
	}
	var rejects atomic.Bool
	mock := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if rejects.Swap(false) {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		io.WriteString(w, listing)
	}))
	defer mock.Close()
	helper := filepath.Join(t.TempDir(), "helper")
	writeFile(t, helper, `#!/bin/sh
printf x >>"$0.runs"
echo '{"Version": 1, "AccessKeyId": "id", "SecretAccessKey": "secret"}'`)
	setAWSConfig(t, fmt.Sprintf("[default]\nregion = x\nendpoint_url = %s\ncredential_process = %s\n", mock.URL, helper), "")
	s := openMock(t, mock)
	for i, step := range []struct {
		rejected bool
		runs     int
	}{{false, 1}, {false, 1}, {true, 1}, {false, 2}, {false, 2}} {
		rejects.Store(step.rejected)
		_, err := s.List(t.Context())
		if runs, _ := os.ReadFile(helper + ".runs"); (err != nil) != step.rejected || len(runs) != step.runs {
			t.Errorf("request %d: %d runs, want %d; error: %v", i+1, len(runs), step.runs, err)
		}
	}
}
