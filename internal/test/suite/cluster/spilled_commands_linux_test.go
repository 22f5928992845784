package cluster

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// spilledScript has rows of about 1 KB. Its arguments are the object's options, and more code.
const spilledScript = `local D = object("docs", {%s})
function D:init() self.rows = {} end
function D.replicated:add(from, to)
  for i = from, to do self.rows[i] = {cents = i, text = ("%%08d"):format(i):rep(125)} end
end
function D.replicated:credit(i, cents) self.rows[i].cents = self.rows[i].cents + cents end
function D.query:cents(i) return self.rows[i].cents end
function D.query:length(n)
  local length = 0
  for i = 1, n, 8 do length = length + #self.rows[i].text end
  return length
end
%s`

// A node has spilled its state, and the commands have less memory than that state takes. They read its data directory and its
// backup destination, and leave no file behind.
func TestCommandsOnSpilledState(t *testing.T) {
	effort.Rotate(t, 3)
	const memory, rows, batch = 128 << 20, 128_000, 2000
	destination, temp := t.TempDir(), t.TempDir()
	c := nodetest.NewCluster(t, 1, "--backup-to", destination)
	limited := func(bytes int) string {
		file := filepath.Join(c.Dir, fmt.Sprint("limited", bytes))
		nodetest.NoError(t, os.WriteFile(file, fmt.Appendf(nil, "#!/bin/sh\nulimit -d %d\nunset GOGC GOMEMLIMIT\nexec %q \"$@\"\n", bytes>>10, nodetest.Binary), 0o755))
		return file
	}
	c.CLI = limited(memory)
	c.Env = []string{"TMPDIR=" + temp, "SYNCSH_CONNECT=" + c.Connect(), "SYNCSH_TIMEOUT=" + wiretest.Patience.String()}
	c.Nodes[0].Binary = limited(2 * memory) // with less, it is low on memory before it spills
	data := c.Nodes[0].Data
	c.StartAll()
	c.AwaitHealthy(1)
	cl := c.Dial(t.Context())
	defer cl.Close()
	c.Await("a raised quota", func() bool { return cl.SetSetting(t.Context(), "state_bytes", 2*memory) == nil })

	script := func(options, more string) string {
		file := filepath.Join(c.Dir, "docs.lua")
		nodetest.NoError(t, os.WriteFile(file, fmt.Appendf(nil, spilledScript, options, more), 0o644))
		return file
	}
	call := func(method string, args ...any) string {
		encoded, err := client.EncodeCall("docs", method, args...)
		nodetest.NoError(t, err)
		result, err := cl.Exec(t.Context(), client.OpPropose, client.Linearizable, encoded)
		nodetest.NoError(t, err)
		return fmt.Sprint(result.Index)
	}
	expect := func(want string, args ...string) {
		t.Helper()
		if got := c.Syncsh(args...); !strings.Contains(got, want) {
			t.Errorf("syncsh %s printed %.500q, want %q in it", strings.Join(args, " "), got, want)
		}
	}
	c.Syncsh("deploy", script("", ""))
	var filled string
	for from := 1; from <= rows; from += batch {
		filled = call("add", from, from+batch-1)
	}
	backup := filepath.Join(c.Dir, "backup.snap")
	c.Syncsh("backup", backup)
	mistake := call("credit", 7, 1000)
	call("credit", 7, 10)
	status, err := cl.NodeStatus(t.Context())
	nodetest.NoError(t, err)
	if status.State.Bytes <= memory {
		t.Fatalf("the state has only %d bytes", status.State.Bytes)
	}

	expect(fmt.Sprint(rows/8*1000), "at", mistake, "--data", data, fmt.Sprintf("docs:length(%d)", rows))
	expect("7 -> 1017", "diff", filled, "now", "--data", data)
	expect("docs:credit(7, 10)", "blame", "docs.rows[7]", "-n", "1", "--data", data)
	expect("1007", "trace", mistake, "--data", data)
	expect(fmt.Sprint(rows*(rows+1)/2+1000), "at", mistake, "--data", data, ".sql select sum(cents) from docs.rows")
	expect("docs.rows[*].text", "rehearse", script("version = 2", "function D:migrate() self.rows[9].text = nil end"), "--from", filled, "--data", data)
	expect("docs", "inspect", backup)

	// A restore from the destination gives the cluster's state.
	var restored struct{ Digest string }
	c.Await("a restore, once the log has been uploaded", func() bool {
		out, err := c.Command("restore", destination, "--at", fmt.Sprint(status.DigestIndex), "--json",
			"--data", filepath.Join(c.Dir, "restored"), "--name", "r", "--addr", c.Connect()).Output()
		return err == nil && json.Unmarshal(out, &restored) == nil
	})
	if restored.Digest != status.Digest {
		t.Errorf("the restored state has the digest %s, and the cluster had %s", restored.Digest, status.Digest)
	}

	c.Syncsh("undo", mistake, "--data", data, "--yes")
	expect("17", "call", "docs", "cents", "7")
	c.Syncsh("drop", "docs")
	c.Syncsh("deploy", script("", ""))
	c.Syncsh("load", backup, "docs", "--replace")
	expect(fmt.Sprint(rows*(rows+1)/2), "sql", "select sum(cents) from docs.rows")

	// Without a place for the scratch file, an intact backup is not called corrupt, and the advice works.
	verify := c.Command("verify", backup)
	verify.Env = append(verify.Env, "TMPDIR="+filepath.Join(temp, "missing"))
	if out, err := verify.CombinedOutput(); err == nil || !strings.Contains(string(out), "set TMPDIR") || strings.Contains(string(out), "damaged") {
		t.Errorf("without a scratch file, verify returned %v, and printed %.500q", err, out)
	}
	c.Syncsh("verify", backup)
	if files, _ := os.ReadDir(temp); len(files) > 0 {
		t.Errorf("the commands have left %s behind", files[0].Name())
	}
}
