package release

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/server/service"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/scripts"
)

// A current node starts from a past release's data directory and key file. It must upgrade the
// state machine to the current version, deploy the current built-in objects over the old state, and
// accept a login created by that release.
func TestNodeStarts(t *testing.T) {
	effort.Integration(t)
	eachRelease(t, func(t *testing.T, fixtures string) {
		effort.Rotate(t, 3)
		key, addr := filepath.Join(fixtures, "cluster.key"), wiretest.Addrs(t, 1)[0]
		cluster.StartNode(t, node.Config{Name: "n1", Addr: addr, Data: unpack(t, fixtures), KeyFile: key})
		dial := func(conf client.Config) *client.Client {
			conf.Addrs = []string{addr}
			return cluster.Dial(t, conf)
		}
		admin := dial(client.Config{KeyFile: key})
		if _, _, err := admin.Deploy(t.Context(), scripts.All()); err != nil {
			t.Fatal(err)
		}
		if s := must(admin.Status(t.Context())); s.Machine != luafsm.MachineVersion {
			t.Errorf("machine version %d", s.Machine)
		}
		for _, c := range []struct {
			object, method string
			args           []any
			want           string
		}{
			{"counter", "get", nil, "[43]"},
			{"visits", "get", nil, "[1]"},
			{"kv", "get", []any{7}, "[seven]"},
			{"ledger", "balance", []any{"anna"}, "[480]"},
			{"list", "get", []any{3}, "[three]"},
		} {
			if got, err := admin.Query(t.Context(), c.object, c.method, c.args...); fmt.Sprint(got) != c.want {
				t.Errorf("%s:%s: %v, %v, want %s", c.object, c.method, got, err, c.want)
			}
		}
		login := must(client.ParseTarget(string(must(os.ReadFile(filepath.Join(fixtures, "login"))))))
		anna := dial(client.Config{User: login.User, Secret: login.Secret})
		if got, err := anna.Call(t.Context(), "counter", "inc"); fmt.Sprint(got) != "[44]" {
			t.Errorf("as %s: %v, %v", login.User, got, err)
		}
		if _, err := anna.Call(t.Context(), "kv", "pop", 7); client.CodeOf(err) != client.CodeDenied {
			t.Errorf("without the permission: %v", err)
		}
	})
}

// A startup file waits for the upgrade that a start brings about, since it may rely on the current rules.
func TestStartupFileGetsTheCurrentRules(t *testing.T) {
	effort.Long(t)
	const fixtures = "testdata/0676f8ce" // release 0.16, whose objects are not strict by default
	typed := client.Script{Name: "typed.lua", Source: `local Typed = object "typed"
---@param n integer
function Typed.replicated:set(n) self.n = n end`}
	s := must(service.Start(t.Context(), service.Config{
		Name: "n1", Addr: wiretest.Addrs(t, 1)[0], Data: unpack(t, fixtures), KeyFile: filepath.Join(fixtures, "cluster.key"), History: persist.History{Bytes: 1e9},
		Scripts: []client.Script{typed},
	}))
	defer s.Shutdown(t.Context())
	c, err := s.Client(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Call(t.Context(), "typed", "set", "one"); client.CodeOf(err) != client.CodeBadArgument {
		t.Errorf("a string for an integer: got %v, want bad_argument", err)
	}
}

// Early releases allowed very large calls, however little memory a node had. This test starts a
// current node with little memory on the data of such a release. A large call must still succeed,
// so that existing programs keep working. But the node must warn that the setting call_bytes is too
// high for its memory.
//
// Releases with state machine version 3 or later are skipped, because their limits already depend
// on the node's memory.
func TestLargeCallAfterUpgrade(t *testing.T) {
	effort.Integration(t)
	eachRelease(t, func(t *testing.T, fixtures string) {
		if restoreBackup(fixtures).Version() >= 3 {
			return
		}
		key, addr := filepath.Join(fixtures, "cluster.key"), wiretest.Addrs(t, 1)[0]
		log := must(os.Create(filepath.Join(t.TempDir(), "log")))
		defer log.Close()
		cluster.StartNode(t, node.Config{Name: "n1", Addr: addr, Data: unpack(t, fixtures), KeyFile: key, Memory: 512 << 20, Logger: slog.New(slog.NewTextHandler(log, nil))})
		for deadline := time.Now().Add(wiretest.Patience); !strings.Contains(string(must(os.ReadFile(log.Name()))), "lower call_bytes"); time.Sleep(10 * time.Millisecond) {
			// The warning takes a moment, because the node logs it only after it has upgraded the
			// state machine and set the quota.
			if time.Now().After(deadline) {
				t.Fatal("no warning about the limits")
			}
		}
		c := must(client.Dial(t.Context(), client.Config{Addrs: []string{addr}, Timeout: wiretest.Patience, KeyFile: key}))
		defer c.Close()
		if _, _, err := c.Deploy(t.Context(), []client.Script{{Name: "big.lua", Source: `local B = object "big"
function B.replicated:call(a, b, c) return #a + #b + #c end
function B.query:query(a, b, c) return #a + #b + #c end`}}); err != nil {
			t.Fatal(err)
		}
		s := strings.Repeat("x", 12e6)
		if got, err := c.Call(t.Context(), "big", "call", s, s, s); fmt.Sprint(got) != "[36000000]" {
			t.Errorf("call: %v, %v", got, err)
		}
		if got, err := c.Query(t.Context(), "big", "query", s, s, s); fmt.Sprint(got) != "[36000000]" {
			t.Errorf("query: %v, %v", got, err)
		}
	})
}

func restoreBackup(fixtures string) *luafsm.Machine {
	r := must(persist.OpenSnapshotFile(filepath.Join(fixtures, "backup.snap"), nil))
	defer r.Close()
	return must(luafsm.Restore(r, luafsm.Options{}))
}

// A backup made by a past release must contain the same state as replaying that release's log up to
// the backup's index.
func TestBackupOpens(t *testing.T) {
	eachRelease(t, func(t *testing.T, fixtures string) {
		m := restoreBackup(fixtures)
		if line := fmt.Sprintf("\n%d %s ", m.Index(), m.Digest()); !strings.Contains(string(must(os.ReadFile(filepath.Join(fixtures, "trace")))), line) {
			t.Errorf("the trace has no %q", line)
		}
	})
}
