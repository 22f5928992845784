//go:build unix

package main

import (
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/server/backup/s3/s3test"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// s3Commands runs commands with the environment for an S3 mock, against the node at addr.
type s3Commands struct {
	t    *testing.T
	env  []string
	addr string
}

// expect runs a command, and checks its exit code and its output. It returns what the pattern matches.
func (c s3Commands) expect(code int, pattern string, args ...string) string {
	c.t.Helper()
	cmd := exec.Command("syncsh", args...)
	cmd.Env = slices.Concat(os.Environ(), c.env, []string{"SYNCSH_CONNECT=" + c.addr, "SYNCSH_TIMEOUT=" + wiretest.Patience.String()})
	out, _ := cmd.CombinedOutput()
	match := regexp.MustCompile(pattern).Find(out)
	if got := cmd.ProcessState.ExitCode(); got != code || match == nil {
		c.t.Fatalf("syncsh %v: exit code %d and\n%s\nwant %d and a match for %s", args, got, out, code, pattern)
	}
	return string(match)
}

// The commands tell a download or a listing that has failed from a corrupt or missing backup.
func TestS3BehindAProxy(t *testing.T) {
	t.Parallel()
	const prefix = "s3://" + s3test.Bucket + "/shop"
	const file = prefix + "/named.snap"
	const page = "<html><body>Please sign in to continue</body></html>"
	mock := s3test.StartMock(t, s3test.Rules{})
	c := s3Commands{t, mock.Env(), wiretest.Addrs(t, 1)[0]}
	startProcess(t, "--addr", c.addr).AwaitLine(t, "msg=ready")
	changeDownloads := func(fault s3test.Fault) {
		mock.SetFault(func(w http.ResponseWriter, r *http.Request, service http.Handler) {
			if s3test.IsDownload(r) {
				fault(w, r, service)
			} else {
				service.ServeHTTP(w, r)
			}
		})
	}

	mock.SetFault(s3test.Chunked)
	c.expect(exitOK, "the state after", "backup", file)
	c.expect(exitOK, "named.snap: ok", "verify", prefix)
	c.expect(exitOK, "new cluster", "restore", file, "--data", filepath.Join(t.TempDir(), "n1"), "--name", "n1", "--addr", c.addr)

	// A named backup needs no permission to list.
	mock.SetFault(func(w http.ResponseWriter, r *http.Request, service http.Handler) {
		if s3test.IsDownload(r) {
			s3test.Chunked(w, r, service)
		} else {
			w.WriteHeader(http.StatusForbidden)
		}
	})
	c.expect(exitOK, "named.snap: ok", "verify", file)

	changeDownloads(func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
		w.Header().Set("Last-Modified", "Thu, 01 Jan 2026 00:00:00 GMT")
		io.WriteString(w, page)
	})
	c.expect(exitUsage, "the download has "+strconv.Itoa(len(page))+" bytes, but the listing", "verify", file)

	changeDownloads(func(w http.ResponseWriter, r *http.Request, service http.Handler) {
		s3test.Rewrite(w, r, service, func(body []byte) []byte {
			body[len(body)-1]++
			return body
		})
	})
	c.expect(exitFailed, "checksum mismatch", "verify", file)

	mock.SetFault(func(w http.ResponseWriter, _ *http.Request, _ http.Handler) { io.WriteString(w, page) })
	c.expect(exitUsage, "not a listing", "verify", prefix)
}

// Every command that takes an S3 URL works with a bucket that requires a KMS key and its name in the host name.
func TestS3BucketSettings(t *testing.T) {
	t.Parallel()
	const prefix = "s3://" + s3test.Bucket + "/shop"
	mock := s3test.StartMock(t, s3test.Rules{Encryption: "aws:kms", KMSKey: "alias/backups", Host: "s3.invalid"})
	// The mock is also the proxy, so the endpoint's name is never resolved.
	env := append(mock.Env(), "AWS_ENDPOINT_URL_S3=http://s3.invalid", "HTTP_PROXY="+mock.URL, "http_proxy="+mock.URL, "NO_PROXY=", "no_proxy=",
		"SYNCSH_S3_ENCRYPTION=aws:kms", "SYNCSH_S3_KMS_KEY_ID=alias/backups", "SYNCSH_S3_ADDRESSING=virtual")
	c := s3Commands{t, env, wiretest.Addrs(t, 1)[0]}
	node := startNodeWith(t, env, "--name", "n1", "--addr", c.addr, "--expect", "1", "--backup-to", prefix, "../../scripts/counter.lua")
	node.AwaitLine(t, "backup verified")
	if strings.Contains(node.Log(), "SYNCSH_S3") {
		t.Errorf("the node warns about its settings:\n%s", node.Log())
	}
	c.expect(exitOK, `^7\n`, "call", "counter", "inc", "7")
	c.expect(exitOK, `^s3:.*-manual\.snap: the state after`, "backup", prefix)
	c.expect(exitOK, `-manual\.snap: state after`, "verify", prefix)
	c.expect(exitOK, "new cluster", "restore", prefix, "--data", filepath.Join(t.TempDir(), "n1"), "--name", "n1", "--addr", c.addr)
	c.expect(exitOK, "loaded 1 object", "load", prefix, "--at", "now", "counter", "--replace")

	c.env = append(env, "SYNCSH_S3_ENCRYPTION=kms")
	c.expect(exitUsage, "expected AES256 or aws:kms", "backup", prefix)
	c.expect(exitUsage, "expected AES256 or aws:kms", "node", "--addr", "127.0.0.1:0", "--backup-to", prefix)
}
