package s3

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/config"

	"github.com/syncsh/syncsh/internal/test/effort"
)

const listing = `<ListBucketResult><Contents><Key>a.snap</Key></Contents></ListBucketResult>`

// setAWSConfig isolates the test from the host's AWS settings. It clears all AWS environment
// variables, writes a config file and a credentials file with the given contents, and sets the
// given variables, each of the form NAME=VALUE.
func setAWSConfig(t *testing.T, config, credentials string, variables ...string) {
	for _, v := range os.Environ() {
		if name, _, _ := strings.Cut(v, "="); strings.HasPrefix(name, "AWS_") || strings.HasPrefix(name, "SYNCSH_S3_") {
			t.Setenv(name, "") // restores it afterwards
			os.Unsetenv(name)
		}
	}
	for name, text := range map[string]string{"AWS_CONFIG_FILE": config, "AWS_SHARED_CREDENTIALS_FILE": credentials} {
		path := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		t.Setenv(name, path)
	}
	for _, v := range append(variables, "AWS_EC2_METADATA_DISABLED=true") {
		name, value, _ := strings.Cut(v, "=")
		t.Setenv(name, value)
	}
}

// openMock opens an S3 store with the current AWS settings. If those settings don't point to the
// mock server, it fails the test before any request can be sent.
func openMock(t *testing.T, mock *httptest.Server) *Store {
	s, err := Open("s3://bucket")
	if err != nil {
		t.Fatal(err)
	}
	if got := s.client.EndpointURL().String(); got != mock.URL {
		t.Fatalf("the endpoint is %s", got)
	}
	return s
}

func TestProfiles(t *testing.T) {
	var mu sync.Mutex
	var seen []string
	mock := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, scope, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
		// The credential scope consists of the key, date, region and service.
		parts := append(strings.Split(scope, "/"), "", "", "")
		role := r.PostFormValue("RoleArn")
		mu.Lock()
		defer mu.Unlock()
		seen = append(seen, strings.TrimSpace(fmt.Sprintln(parts[3], parts[0], parts[2], role, r.PostFormValue("ExternalId"))))
		if role == "" {
			io.WriteString(w, listing)
			return
		}
		fmt.Fprintf(w, `<AssumeRoleResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleResult><Credentials><AccessKeyId>as-%s</AccessKeyId>
			<SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>2100-01-01T00:00:00Z</Expiration></Credentials></AssumeRoleResult></AssumeRoleResponse>`, role)
	}))
	defer mock.Close()
	config := strings.NewReplacer("SERVICE", "region = mars-1\nendpoint_url = "+mock.URL, "URL", mock.URL).Replace(`
[default]
SERVICE
[profile nested]
region = mars-2
services = local
[services local]
s3 =
  endpoint_url = URL
[profile role]
SERVICE
role_arn = writer
external_id = 7
source_profile = default
[profile chain]
SERVICE
role_arn = admin
source_profile = role
[profile self]
SERVICE
role_arn = own
source_profile = self
[profile mfa]
SERVICE
role_arn = own
source_profile = default
mfa_serial = 1
[profile empty]
SERVICE
`)
	var credentials string
	for _, name := range []string{"default", "nested", "self"} {
		credentials += fmt.Sprintf("[%s]\naws_access_key_id = %[1]s-key\naws_secret_access_key = s\n", name)
	}
	for variables, want := range map[string]string{
		"":                   "s3 default-key mars-1",
		"AWS_REGION=venus-1": "s3 default-key venus-1",
		"AWS_PROFILE=nested": "s3 nested-key mars-2",
		"AWS_PROFILE=role":   "sts default-key mars-1 writer 7; s3 as-writer mars-1",
		"AWS_PROFILE=chain":  "sts default-key mars-1 writer 7; sts as-writer mars-1 admin; s3 as-admin mars-1",
		"AWS_PROFILE=self":   "sts self-key mars-1 own; s3 as-own mars-1",
		"AWS_PROFILE=mfa":    "AWS credentials: mfa_serial is not supported",
		"AWS_PROFILE=empty":  "no AWS credentials",
		"AWS_PROFILE=role AWS_ACCESS_KEY_ID=env AWS_SECRET_ACCESS_KEY=s": "s3 env mars-1",
	} {
		t.Run(variables, func(t *testing.T) {
			for _, crlf := range []string{"\n", "\r\n"} {
				setAWSConfig(t, strings.ReplaceAll(config, "\n", crlf), credentials, append(strings.Fields(variables), "AWS_ENDPOINT_URL_STS="+mock.URL)...)
				seen = nil
				if _, err := openMock(t, mock).List(t.Context()); err != nil {
					seen = append(seen, err.Error())
				}
				if got := strings.Join(seen, "; "); !strings.HasPrefix(got, want) {
					t.Errorf("got %s, want %s", got, want)
				}
			}
		})
	}
}

func TestBucketRegion(t *testing.T) {
	setAWSConfig(t, "", "")
	for region, want := range map[string]string{"eu-west-1": "", "cn-north-1": "cn-north-1", "us-gov-west-1": "us-gov-west-1"} {
		if got := (settings{profile: config.SharedConfig{Region: region}}).bucketRegion(); got != want {
			t.Errorf("%s: %q", region, got)
		}
	}
}

// stallingWriter simulates a stalled download. Its Write method sends half of the data, blocks
// until the release channel is closed, and then fails.
type stallingWriter struct {
	http.ResponseWriter
	release chan struct{}
}

func (w stallingWriter) Write(p []byte) (int, error) {
	w.ResponseWriter.Write(p[:len(p)/2])
	http.NewResponseController(w.ResponseWriter).Flush()
	<-w.release
	return 0, io.ErrClosedPipe
}

func TestStalledTransfers(t *testing.T) {
	effort.Long(t)
	defer func(d time.Duration) { idleTimeout = d }(idleTimeout)
	idleTimeout = time.Second
	content := make([]byte, 100_000)
	rand.NewChaCha8([32]byte{}).Read(content)
	var stalled sync.Map
	end := make(chan struct{})
	mock := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, again := stalled.LoadOrStore(r.URL.Path, true)
		if r.Method == http.MethodPut {
			io.Copy(io.Discard, r.Body)
			if !again {
				<-end
			}
			return
		}
		if !again {
			w = stallingWriter{w, end}
		}
		body, etag := content, `"1"`
		if r.URL.Path == "/bucket/" {
			body = []byte(listing)
		} else if again && r.URL.Path == "/bucket/replaced" {
			etag = `"2"`
		}
		w.Header().Set("ETag", etag)
		http.ServeContent(w, r, "", time.Unix(1e9, 0), bytes.NewReader(body))
	}))
	defer mock.Close()
	defer close(end)
	setAWSConfig(t, "", "", "AWS_ENDPOINT_URL="+mock.URL, "AWS_REGION=us-east-1", "AWS_ACCESS_KEY_ID=key", "AWS_SECRET_ACCESS_KEY=secret")
	s, ctx := openMock(t, mock), t.Context()
	read := func(name string) ([]byte, error) {
		r, _, err := s.Open(ctx, name)
		if err != nil {
			return nil, err
		}
		defer r.Close()
		return io.ReadAll(r)
	}
	var all sync.WaitGroup
	all.Go(func() {
		if got, err := read("a"); err != nil || !bytes.Equal(got, content) {
			t.Errorf("read %d bytes, %v", len(got), err)
		}
	})
	all.Go(func() {
		if _, err := read("replaced"); err == nil {
			t.Error("joined two versions of an object")
		}
	})
	all.Go(func() {
		if files, err := s.List(ctx); err != nil || len(files) != 1 {
			t.Errorf("listed %v, %v", files, err)
		}
	})
	all.Go(func() {
		if err := s.Put(ctx, "b", io.NewSectionReader(bytes.NewReader(content), 0, int64(len(content)))); err != nil {
			t.Errorf("upload: %v", err)
		}
	})
	all.Wait()
}
