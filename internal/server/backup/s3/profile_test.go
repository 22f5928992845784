package s3

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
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

// resolveConfig returns the endpoint and the credentials that a request would use, or the error.
// It makes no request to S3.
func resolveConfig() string {
	client, _, err := newClient()
	if err != nil {
		return err.Error()
	}
	v, err := client.GetCreds()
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
		missed  = "endpoint_url is written where it has no effect"
	)
	for name, c := range map[string]struct{ config, credentials, variables, want string }{
		"a dot does not inherit": {"[profile shop.prod]\n" + local, "[shop]\n" + keys, "AWS_PROFILE=shop.prod", `no AWS credentials in the environment or the profile "shop.prod"`},
		"nor its endpoint":       {"[profile shop]\n" + local, "[shop.prod]\n" + keys, "AWS_PROFILE=shop.prod", "s3.amazonaws.com id secret"},
		"punctuation in secret":  {"[default]\n" + local, "[default]\naws_access_key_id=id\naws_secret_access_key=a#b;c=%(e)s\\\n", "", `127.0.0.1:1 id a#b;c=%(e)s\`},
		"the other variable":     {"[profile a]\n" + local + keys, "", "AWS_DEFAULT_PROFILE=a", usual},
		"endpoint beside keys":   {"[default]\nregion = x\n", "[default]\n" + local + keys, "", usual},
		"variable over services": {"[default]\nservices = a\n" + keys + "[services a]\ns3 =\n  endpoint_url = http://127.0.0.1:2\n", "", "AWS_ENDPOINT_URL=http://127.0.0.1:1", usual},
		"a role of itself":       {"[profile a]\nrole_arn = own\nsource_profile = a\n", "", "AWS_PROFILE=a", "failed to load assume role own, of profile a"},
		"half of the keys":       {"[default]\n" + local, "[default]\naws_access_key_id = id\n", "", "partial credentials"},
		"half of the variables":  {"[default]\n" + local + keys, "", "AWS_ACCESS_KEY_ID=env", "AWS_SECRET_ACCESS_KEY is not"},

		// Each of these mistakes must be an error, not a silent fallback to Amazon's endpoint.
		"mistyped profile":  {"[profile shop]\n" + local, "", envKeys + "AWS_PROFILE=shpo", `the AWS profile "shpo" does not exist`},
		"mistyped default":  {"[profile shop]\n" + local, "", envKeys + "AWS_DEFAULT_PROFILE=shpo", `the AWS profile "shpo" does not exist`},
		"missing prefix":    {"[shop]\n" + local, "", envKeys + "AWS_PROFILE=shop", "it needs a section [profile shop]"},
		"mistyped services": {"[default]\nservices = lcoal\n" + keys, "", "", "no section [services lcoal]"},
		"quoted name":       {"[profile 'my shop']\n" + local, "[my shop]\n" + keys, "AWS_PROFILE=my_shop", "must not contain spaces"},
		"byte order mark":   {"\ufeff[default]\n" + local, "", envKeys, "without a byte order mark"},
		"UTF-16":            {"\xff\xfe[\x00", "", envKeys, "must be saved as UTF-8"},
		"files not needed":  {"", "", envKeys + "AWS_PROFILE=shpo AWS_ENDPOINT_URL=http://127.0.0.1:2", "127.0.0.1:2 env secret"},

		// So must an endpoint that the library passes over.
		"inherited":               {"[DEFAULT]\n" + local + "[profile a]\n" + keys, "", "AWS_PROFILE=a", missed},
		"inherited beside keys":   {"", "[DEFAULT]\n" + local + "[default]\n" + keys, "", missed},
		"nested":                  {"[default]\n" + keys + "s3 =\n  " + local, "", "", missed},
		"nested and general":      {"[default]\nendpoint_url = http://127.0.0.1:2\n" + keys + "s3 =\n  " + local, "", "", missed},
		"quoted header":           {"[profile \"a\"]\n" + local, "[a]\n" + keys, "AWS_PROFILE=a", missed},
		"text after the header":   {"[default] on site\n" + local, "", envKeys, missed},
		"unclosed header":         {"[default\n" + local, "", envKeys, missed},
		"both default headers":    {"[default]\n" + local + "[profile default]\n" + keys, "", "", missed},
		"carriage returns":        {"[default]\r" + local, "", envKeys, missed},
		"services beside keys":    {"[default]\nregion = x\n[services a]\ns3 =\n  " + local, "[default]\nservices = a\n" + keys, "", missed},
		"services without a name": {"[default]\nservices = a\n" + keys + "[services a]\n" + local, "", "", missed},
		"indented services":       {"[default]\nservices = a\n" + keys + "[services a]\n sts =\n  region = x\n s3 =\n  " + local, "", "", missed},

		"as the error advises":     {"[profile default]\n" + local, "[default]\n" + keys, "", usual},
		"services":                 {"[default]\nservices = a\nendpoint_url = http://127.0.0.1:2\n" + keys + "[services a]\ns3 =\n  " + local, "", "", usual},
		"variable over inherited":  {"[DEFAULT]\nendpoint_url = http://127.0.0.1:2\n[default]\n" + keys, "", "AWS_ENDPOINT_URL=http://127.0.0.1:1", usual},
		"another profile's":        {"[default]\n" + keys + "[profile a]\n" + local, "", "", "s3.amazonaws.com id secret"},
		"another service's":        {"[default]\nservices = a\n" + keys + "[services a]\nsts =\n  " + local, "", "", "s3.amazonaws.com id secret"},
		"an endpoint in a comment": {"[default]\n" + keys + "# " + local, "", "", "s3.amazonaws.com id secret"},
	} {
		t.Run(name, func(t *testing.T) {
			setAWSConfig(t, c.config, c.credentials, strings.Fields(c.variables)...)
			t.Setenv("AWS_PROFILE", strings.ReplaceAll(os.Getenv("AWS_PROFILE"), "_", " "))
			got := resolveConfig()
			if isError := !strings.HasPrefix(c.want, "127.") && !strings.HasPrefix(c.want, "s3."); got != c.want && !(isError && strings.Contains(got, c.want)) {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}

// A retry mode that only the AWS CLI knows fails at once, so that no node starts and then never backs up.
// The error names the setting, and a value with which the store opens.
func TestLegacyRetryMode(t *testing.T) {
	const profile = "endpoint_url = http://127.0.0.1:1\naws_access_key_id = id\naws_secret_access_key = secret\n"
	for name, c := range map[string]struct{ config, variable, setting string }{
		"variable": {"[default]\n" + profile, "AWS_RETRY_MODE=MODE!", "AWS_RETRY_MODE is"},
		"profile":  {"[profile shop]\nretry_mode = MODE!\n" + profile, "AWS_PROFILE=shop", `retry_mode in the AWS profile "shop"`},
	} {
		t.Run(name, func(t *testing.T) {
			set := func(mode string) {
				setAWSConfig(t, strings.ReplaceAll(c.config, "MODE!", mode), "", strings.ReplaceAll(c.variable, "MODE!", mode))
			}
			set("legacy")
			_, err := Open("s3://bucket")
			for _, want := range []string{c.setting, `"legacy"`, `set it to "standard"`} {
				if err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("got %v, want an error with %s", err, want)
				}
			}
			set("standard")
			if got, want := resolveConfig(), "127.0.0.1:1 id secret"; got != want {
				t.Errorf("after following the advice: got %s, want %s", got, want)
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
[ "$1" != fail ] || exit 3
echo "{\"Version\": ${VERSION:-1}, \"AccessKeyId\": \"process\", \"SecretAccessKey\": \"$#:$1\"}"`)
	for line, want := range map[string]string{
		`"HELPER" -v`:             "process 1:-v",
		`'HELPER' "a b" c`:        "process 2:a b",
		`"HELPER" fail`:           "exit status 3",
		`env VERSION=2 "HELPER"`:  "expected JSON with Version 1",
		`env "HELPER" 'hunter2"'`: "expected JSON", // the error must not quote the output
	} {
		setAWSConfig(t, "[default]\ncredential_process = "+strings.ReplaceAll(line, "HELPER", helper), "", "AWS_ENDPOINT_URL=http://127.0.0.1:1")
		if got := resolveConfig(); !strings.Contains(got, want) || strings.Contains(got, "hunter2") {
			t.Errorf("%s: got %s, want %s", line, got, want)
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
