//go:build unix

package main

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/datadir"
	"github.com/syncsh/syncsh/internal/server/backup/s3/s3test"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

func TestAutomaticBackupToDirectory(t *testing.T) {
	t.Parallel()
	backUpLoseRestore(t, filepath.Join(t.TempDir(), "backups"), nil)
}

func TestAutomaticBackupToS3(t *testing.T) {
	t.Parallel()
	backUpLoseRestore(t, "s3://"+s3test.Bucket+"/shop", s3test.Start(t))
}

// backUpLoseRestore runs a node with automatic backups, destroys the node, and restores it from its
// backup. The backups go to backupLocation, a directory or an S3 URL. Every command runs with the
// extra environment variables in env, such as S3 credentials.
func backUpLoseRestore(t *testing.T, backupLocation string, env []string) {
	addr, data := wiretest.Addrs(t, 1)[0], filepath.Join(t.TempDir(), "n1")
	command := func(args ...string) *exec.Cmd {
		cmd := exec.Command("syncsh", args...)
		cmd.Env = append(append(os.Environ(), env...), "SYNCSH_CONNECT="+addr, "SYNCSH_TIMEOUT="+wiretest.Patience.String())
		return cmd
	}
	expect := func(pattern string, args ...string) []byte {
		t.Helper()
		out, err := command(args...).CombinedOutput()
		if !regexp.MustCompile(pattern).Match(out) {
			t.Fatalf("syncsh %v: %v, and no match for %s in\n%s", args, err, pattern, out)
		}
		return out
	}
	locationPattern := regexp.QuoteMeta(backupLocation)
	first := startNodeWith(t, env, "--name", "n1", "--addr", addr, "--expect", "1", "--backup-to", backupLocation, "--backup-every", "1s", "--backup-keep", "1")
	first.AwaitLine(t, "backup verified")
	expect(`deployed`, "deploy", "counter")
	expect(locationPattern+`/syncsh-.*-manual\.snap: the state after`, "backup", backupLocation)
	expect(locationPattern+`/named\.snap: the state after`, "backup", backupLocation+"/named.snap")
	if !datadir.IsURL(backupLocation) {
		os.Mkdir(filepath.Join(backupLocation, "2026"), 0o700) // if this fails, so does the next command
	}
	expect(`the state after`, "backup", backupLocation+"/2026/nested.snap")
	expect(`warning: ignoring subdirectories: 2026`, "verify", backupLocation)
	expect(`named\.snap already exists`, "backup", backupLocation+"/named.snap")
	expect(`^42\n`, "call", "counter", "inc", "42")
	first.AwaitLine(t, "expired backup deleted")
	var status client.Status
	for end := time.Now().Add(wiretest.Patience); status.Backup == nil || status.Backup.CheckedMs == status.Backup.TakenMs || status.Backup.Index < status.Index.Commit; time.Sleep(200 * time.Millisecond) {
		if err := json.Unmarshal(expect(`"backup"`, "status", "--json"), &status); err != nil || time.Now().After(end) {
			t.Fatalf("no backup was skipped: %v, %+v", err, status.Backup)
		}
	}
	newest := regexp.QuoteMeta(status.Backup.Location)
	expect(`last backup: \w+ ago \(state unchanged \w+ ago\), `+newest, "status")
	first.Kill()

	expect(locationPattern+`/named\.snap: ok`, "verify", backupLocation+"/named.snap")
	expect(`(?s)`+newest+`: state after .*: ok\n$`, "verify", backupLocation)
	expect(fmt.Sprintf(`: the state after index %d,`, status.Backup.Index), "restore", backupLocation, "--data", data, "--name", "n1", "--addr", addr)
	if left, _ := filepath.Glob(filepath.Join(filepath.Dir(data), "*")); len(left) != 1 {
		t.Errorf("restore left %v", left)
	}
	startNodeWith(t, env, "--addr", addr, "--data", data).AwaitLine(t, "msg=ready")
	expect(`^42\n`, "call", "counter", "get")
	expect(`^43\n`, "call", "counter", "inc")
	expect(`loaded 1 object and 0 timers from `+locationPattern, "load", backupLocation, "counter", "--replace")
	expect(`^42\n`, "call", "counter", "get")
}
