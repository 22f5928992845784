package syncsh_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"go.uber.org/goleak"

	"github.com/syncsh/syncsh"
	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
	"github.com/syncsh/syncsh/persist"
)

// After a shutdown, memberlist's last probe of a stopped node still waits for its timeout.
func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/hashicorp/memberlist.(*Memberlist).probeNode"))
}

func luaFiles(files ...string) fstest.MapFS {
	fs := fstest.MapFS{}
	for i := 0; i < len(files); i += 2 {
		fs[files[i]] = &fstest.MapFile{Data: []byte(files[i+1])}
	}
	return fs
}

func startNode(t testing.TB, cfg syncsh.Config) *syncsh.Node {
	t.Helper()
	if cfg.Addr != "" && cfg.Dir == "" {
		cfg.Durability = "memory"
	}
	n, err := syncsh.Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Shutdown(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return n
}

func clientOf(t testing.TB, n *syncsh.Node) *client.Client {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), wiretest.Patience)
	defer cancel()
	c, err := n.Client(ctx)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func resultChecker(t *testing.T, want string) func([]any, error) {
	return func(got []any, err error) {
		t.Helper()
		if err != nil || fmt.Sprint(got...) != want {
			t.Fatalf("%v, %v, want %s", got, err, want)
		}
	}
}

func TestThreeNodes(t *testing.T) {
	ctx, addrs := t.Context(), wiretest.Addrs(t, 3)
	var nodes []*syncsh.Node
	for i, addr := range addrs {
		nodes = append(nodes, startNode(t, syncsh.Config{Name: fmt.Sprint("n", i), Dir: t.TempDir(), Addr: addr, Join: addrs, Expect: 3, Library: []string{"counter"}}))
		if i == 0 {
			soon, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
			defer cancel()
			if _, err := nodes[0].Client(soon); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "the cluster is not ready") {
				t.Errorf("without a quorum: %v", err)
			}
		}
	}
	for i, n := range nodes {
		resultChecker(t, fmt.Sprint(i+1))(clientOf(t, n).Call(ctx, "counter", "inc"))
	}
	var s *client.Status
	for end := time.Now().Add(wiretest.Patience); s == nil || s.Tolerates != 1; time.Sleep(20 * time.Millisecond) {
		var err error
		if s, err = clientOf(t, nodes[2]).Status(ctx); err != nil || time.Now().After(end) {
			t.Fatalf("%+v, %v", s, err)
		}
	}

	web := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	for path, text := range map[string]string{"/v1/call/counter/get": `"values":[3]`, "/metrics": "syncsh_has_leader 1"} {
		res, err := web.Get("http://" + nodes[1].Addr() + path)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(res.Body)
		res.Body.Close()
		if !strings.Contains(string(body), text) {
			t.Errorf("%s: %s", path, body)
		}
	}

	lost := int(s.Leader[1] - '0')
	if err := nodes[lost].Shutdown(ctx); err != nil {
		t.Fatal(err)
	}
	<-nodes[lost].Done()
	if _, err := nodes[lost].Client(ctx); !errors.Is(err, syncsh.ErrStopped) {
		t.Errorf("after Shutdown: %v", err)
	}
	c := clientOf(t, nodes[(lost+1)%3])
	resultChecker(t, "4")(c.Call(ctx, "counter", "inc"))
	if own, err := c.NodeStatus(ctx); err != nil || own.Addr != addrs[(lost+1)%3] {
		t.Errorf("the client has left its node: %+v, %v", own, err)
	}
}

func TestScriptsAndRestart(t *testing.T) {
	cfg := syncsh.Config{Dir: t.TempDir()}
	for _, step := range []struct{ price, want string }{{"1", "2"}, {"5", "10"}} {
		cfg.Scripts = luaFiles(
			"app/lua/price.lua", `local tax = require("lib.tax") local P = object "price" function P.query:get() return tax.add(`+step.price+`) end`,
			"app/lua/lib/tax.lua", `return {add = function(n) return 2 * n end}`,
			"app/lua/price_spec.lua", `describe("price")`,
			"app/lua/types/syncsh.lua", "---@meta\nfunction now() end")
		n := startNode(t, cfg)
		// Closing one client of a node must not affect the client that is created next.
		clientOf(t, n).Close()
		resultChecker(t, step.want)(clientOf(t, n).Query(t.Context(), "price", "get"))
		if err := n.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	cfg.Scripts = luaFiles("price.lua", `local P = object("price", {version = 2}) function P:migrate() error("no way") end`)
	if _, err := startNode(t, cfg).Client(t.Context()); client.CodeOf(err) != client.CodeScript || !strings.Contains(err.Error(), "Config.Scripts") {
		t.Errorf("a deploy that fails: %v", err)
	}
}

// awaitStatus polls a node's status until the predicate accept returns true, and returns that
// status. It fails the test if that takes too long.
func awaitStatus(t *testing.T, c *client.Client, accept func(*client.NodeStatus) bool) *client.NodeStatus {
	t.Helper()
	for end := time.Now().Add(wiretest.Patience); ; time.Sleep(time.Millisecond) {
		s, err := c.NodeStatus(t.Context())
		if err == nil && accept(s) {
			return s
		}
		if time.Now().After(end) {
			t.Fatalf("%+v, %v", s, err)
		}
	}
}

func dial(t *testing.T, n *syncsh.Node) *client.Client {
	t.Helper()
	c, err := client.Dial(t.Context(), client.Config{Addrs: []string{n.Addr()}, Timeout: wiretest.Patience})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

func TestReadyAfterScripts(t *testing.T) {
	slow := luaFiles("a.lua", `local A = object "a" function A:init() for i = 1, 200000 do self.n = i end end function A.query:get() return 1 end`)
	c := dial(t, startNode(t, syncsh.Config{Addr: "127.0.0.1:0", Expect: 1, Scripts: slow}))
	awaitStatus(t, c, (*client.NodeStatus).Ready)
	resultChecker(t, "1")(c.Reading(client.Stale).Query(t.Context(), "a", "get"))
}

func TestFailedScriptRaisesAlarm(t *testing.T) {
	effort.Long(t)
	c := dial(t, startNode(t, syncsh.Config{Addr: "127.0.0.1:0", Expect: 1, Scripts: luaFiles("a.lua", `local A = object "a" function A:init() error("no way") end`)}))
	if s := awaitStatus(t, c, (*client.NodeStatus).Ready); len(s.Alarms) != 1 || s.Alarms[0].Name != "startup_failed" || !strings.Contains(s.Alarms[0].Text, "no way") {
		t.Fatalf("alarms: %v", s.Alarms)
	}
	if _, _, err := c.Deploy(t.Context(), []client.Script{{Name: "a.lua", Source: `object "a"`}}); err != nil {
		t.Fatal(err)
	}
	awaitStatus(t, c, func(s *client.NodeStatus) bool { return len(s.Alarms) == 0 })
}

// Startup files are rejected together. Correcting one ends the alarm, so the node must name the others.
func TestCorrectionNamesUndeployedScripts(t *testing.T) {
	effort.Long(t)
	var log strings.Builder
	files := fstest.MapFS{"a.lua": {Data: []byte(`local A = object "a" function A:init() error("no way") end`)}, "b.lua": {Data: []byte(`object "b"`)}}
	n := startNode(t, syncsh.Config{Addr: "127.0.0.1:0", Expect: 1, Scripts: files, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	c := dial(t, n)
	awaitStatus(t, c, (*client.NodeStatus).Ready)
	if _, _, err := c.Deploy(t.Context(), []client.Script{{Name: "a.lua", Source: `object "a"`}}); err != nil {
		t.Fatal(err)
	}
	awaitStatus(t, c, func(s *client.NodeStatus) bool { return len(s.Alarms) == 0 })
	if err := n.Shutdown(t.Context()); err != nil || !strings.Contains(log.String(), "b.lua is still not deployed") || strings.Contains(log.String(), "a.lua is still") {
		t.Errorf("%v\n%s", err, &log)
	}
}

func TestBackups(t *testing.T) {
	c := clientOf(t, startNode(t, syncsh.Config{Library: []string{"counter"}, BackupTo: t.TempDir(), BackupEvery: time.Second}))
	s := awaitStatus(t, c, func(s *client.NodeStatus) bool { return s.Backup != nil && s.Backup.Verified })
	if _, err := persist.CheckSnapshotFile(s.Backup.Location, nil); err != nil {
		t.Error(err)
	}
}

// An embedded node uploads its calls, unless it keeps no history.
func TestCallsAreBackedUp(t *testing.T) {
	for _, noHistory := range []bool{false, true} {
		to := t.TempDir()
		n := startNode(t, syncsh.Config{Library: []string{"counter"}, BackupTo: to, BackupDelay: 100 * time.Millisecond, NoHistory: noHistory})
		c := clientOf(t, n)
		awaitStatus(t, c, func(s *client.NodeStatus) bool { return s.Backup != nil && s.Backup.Verified })
		if _, err := c.Call(t.Context(), "counter", "inc"); err != nil {
			t.Fatal(err)
		}
		if err := n.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		if pieces, _ := filepath.Glob(filepath.Join(to, "log-*", "*.log")); (len(pieces) == 0) != noHistory {
			t.Errorf("with NoHistory %v, the pieces are %q", noHistory, pieces)
		}
	}
}

func TestLintWarningsAreReported(t *testing.T) {
	const source = "local V = object('vault', {strict = false})\n---@private\nfunction V.replicated:wipe() end"
	var log strings.Builder
	n := startNode(t, syncsh.Config{Scripts: luaFiles("vault.lua", source), Logger: slog.New(slog.NewTextHandler(&log, nil))})
	c, err := n.Client(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	report, err := c.Check(t.Context(), []client.Script{{Name: "vault.lua", Source: source}})
	if err != nil || !strings.Contains(strings.Join(report, "\n"), "vault.lua:2:4: warning: @private has no effect") {
		t.Errorf("the client's report: %q, %v", report, err)
	}
	if err := n.Shutdown(t.Context()); err != nil || !strings.Contains(log.String(), `level=WARN msg="vault.lua:2:4: @private has no effect`) {
		t.Errorf("%v; the log has no warning:\n%s", err, &log)
	}
}

func TestErrorsNameFields(t *testing.T) {
	for field, cfg := range map[string]syncsh.Config{
		"Config.Addr: a node that has peers":      {Join: []string{"127.0.0.1:1"}},
		"Config.Addr: address":                    {Addr: "nonsense", Durability: "memory"},
		"Config.Join":                             {Addr: "127.0.0.1:0", Join: []string{"nonsense"}, Durability: "memory"},
		"Config.Advertise 192.0.2.0/24: the node": {Addr: "127.0.0.1:0", Advertise: "192.0.2.0/24", Durability: "memory"},
		"Config.Expect":                           {Addr: "127.0.0.1:0", Expect: 99, Durability: "memory"},
		"Config.Name":                             {Name: "a b"},
		"Config.Durability":                       {Durability: "granite"},
		"Config.Dir: set Config.Dir":              {Durability: "fsync"},
		`or set Config.Durability "memory"`:       {Addr: "127.0.0.1:0"},
		"Config.History: requires Config.Dir":     {History: persist.History{Age: time.Hour}},
		"Config.History: contradicts":             {Dir: "data", History: persist.History{Age: time.Hour}, NoHistory: true},
		"Config.BackupTo: the backup destination": {BackupTo: "nas:/backups"},
		"Config.BackupTo: S3 support is not":      {BackupTo: "s3://backups"},
		"Config.BackupTo: scheduled":              {BackupKeep: 3},
		"Config.BackupDelay":                      {BackupTo: "backups", BackupDelay: time.Millisecond},
		"Config.BackupEvery":                      {BackupTo: "backups", BackupEvery: time.Millisecond},
		"Config.Memory":                           {Memory: -1},
		"Config.Scripts: can't read its root":     {Scripts: os.DirFS("missing")},
		"set Config.KeyFile":                      {Addr: "0.0.0.0:0", Durability: "memory"},
		"Config.KeyFile: key file":                {KeyFile: "missing"},
		"Config.Library":                          {Library: []string{"countr"}},
		"Config.Scripts: contains no *.lua":       {Scripts: luaFiles()},
		"Config.Scripts: a.lua:1:":                {Scripts: luaFiles("a.lua", "local = 1")},
		"Config.Scripts: two scripts are named ":  {Scripts: luaFiles("kv.lua", `object "mine"`), Library: []string{"kv"}},
	} {
		if _, err := syncsh.Start(t.Context(), cfg); err == nil || !strings.Contains(err.Error(), field) || (strings.Contains(err.Error(), " --") && cfg.Library == nil) {
			t.Errorf("%v, want %s", err, field)
		}
	}
}

func TestAdvertiseSubnet(t *testing.T) {
	addr := wiretest.Addrs(t, 1)[0]
	if got := startNode(t, syncsh.Config{Addr: addr, Advertise: "127.0.0.0/8", Expect: 1}).Addr(); got != addr {
		t.Errorf("the node advertises %s, want %s", got, addr)
	}
}

// Start waits for the addresses in Config.Join to respond, but gives up when its context ends.
func TestStartHonoursItsContext(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		if conn, err := silent.Accept(); err == nil {
			defer conn.Close()
			cancel()
			io.Copy(io.Discard, conn)
		}
	}()
	cfg := syncsh.Config{Dir: t.TempDir(), Addr: wiretest.Addrs(t, 1)[0], Join: []string{silent.Addr().String()}}
	if _, err := syncsh.Start(ctx, cfg); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	cfg.Join, cfg.Expect = nil, 1
	// The failed Start must have released its port and directory, so a new node can use them.
	clientOf(t, startNode(t, cfg))
}

// A stale read through an in-process client sees every call that the same node has acknowledged, unless it
// had to wait for the applier for too long, as on a busy host.
func TestStaleReadsInProcess(t *testing.T) {
	c := clientOf(t, startNode(t, syncsh.Config{Library: []string{"counter"}}))
	for i := range 200 {
		resultChecker(t, fmt.Sprint(i+1))(c.Call(t.Context(), "counter", "inc"))
		for range 3 {
			const applierWait = 20 * time.Millisecond
			began := time.Now()
			values, err := c.Reading(client.Stale).Query(t.Context(), "counter", "get")
			if err != nil || time.Since(began) < applierWait {
				resultChecker(t, fmt.Sprint(i+1))(values, err)
			}
		}
	}
	s, err := c.StatusWithCalls(t.Context())
	if err != nil || !strings.Contains(fmt.Sprint(s.Nodes[0].Calls.Counts), "counter get 600 ") {
		t.Errorf("the reads are not counted: %v", err)
	}
}

// BenchmarkStaleRead compares a stale read through an in-process client with one over a loopback
// connection.
func BenchmarkStaleRead(b *testing.B) {
	n := startNode(b, syncsh.Config{Addr: "127.0.0.1:0", Expect: 1, Library: []string{"counter"}})
	embedded := clientOf(b, n)
	remote, err := client.Dial(b.Context(), client.Config{Addrs: []string{n.Addr()}})
	if err != nil {
		b.Fatal(err)
	}
	defer remote.Close()
	for name, c := range map[string]*client.Client{"embedded": embedded, "loopback": remote} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if _, err := c.Reading(client.Stale).Query(b.Context(), "counter", "get"); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
