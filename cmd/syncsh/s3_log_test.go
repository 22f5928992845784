//go:build unix

package main

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/backup/s3/s3test"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// A node uploads enough pieces to merge some, and is killed. The bucket then restores its last call,
// and one from within the merged piece.
func TestLogInS3(t *testing.T) {
	t.Run("mock", func(t *testing.T) { restoreLogFromS3(t, s3test.StartMock(t, s3test.Rules{}).Env()) })
	t.Run("SeaweedFS", func(t *testing.T) { restoreLogFromS3(t, s3test.Start(t)) })
	t.Run("SeaweedFS with versioning", func(t *testing.T) { restoreLogFromS3(t, s3test.StartVersioned(t)) })
}

func restoreLogFromS3(t *testing.T, env []string) {
	t.Parallel()
	const prefix = "s3://" + s3test.Bucket + "/eu west/shop"
	const calls = 60 // each gets a piece of its own, and 50 are merged
	c := s3Commands{t, env, wiretest.Addrs(t, 1)[0]}
	node := startNodeWith(t, env, "--name", "n1", "--addr", c.addr, "--expect", "1", "--data", filepath.Join(t.TempDir(), "n1"),
		"--backup-to", prefix, "--backup-delay", "100ms")
	node.AwaitLine(t, "backup verified")
	c.expect(exitOK, "deployed", "deploy", "counter")
	cl := cluster.Dial(t, client.Config{Addrs: []string{c.addr}})
	inc, err := client.EncodeCall("counter", "inc")
	if err != nil {
		t.Fatal(err)
	}
	var indexes []uint64
	for range calls {
		result, err := cl.Exec(t.Context(), client.OpPropose, client.Linearizable, inc)
		if err != nil {
			t.Fatal(err)
		}
		indexes = append(indexes, result.Index)
		time.Sleep(100 * time.Millisecond)
		cluster.Eventually(t, func() error {
			status, err := cl.Status(t.Context())
			if err == nil && status.Backup.Log.Index < result.Index {
				return fmt.Errorf("the log is at %+v, want index %d", status.Backup.Log, result.Index)
			}
			return err
		})
	}
	c.expect(exitOK, `backup log: restorable up to index \d+, exposure 0\.0 s\n`, "status")
	node.Kill()

	c.expect(exitOK, `: ok\n$`, "verify", prefix)
	for want, flags := range map[int][]string{calls: nil, 20: {"--at", fmt.Sprint(indexes[19])}} {
		data := filepath.Join(t.TempDir(), "n1")
		c.expect(exitOK, "new cluster", append([]string{"restore", prefix, "--data", data, "--name", "n1", "--addr", c.addr}, flags...)...)
		c.expect(exitOK, fmt.Sprintf(`(?m)^%d$`, want), "at", "now", "counter:get()", "--data", data)
	}
}
