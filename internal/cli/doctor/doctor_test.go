package doctor

import (
	"errors"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/secure"
	"github.com/syncsh/syncsh/internal/server/node"
	testcluster "github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
	"github.com/syncsh/syncsh/persist"
)

func latencies(n int, most time.Duration, worst time.Duration) []time.Duration {
	took := make([]time.Duration, n)
	for i := range took {
		took[i] = most
	}
	took[0] = worst
	return took
}

func TestDiskCheck(t *testing.T) {
	for name, k := range map[string]struct {
		got  Check
		want Status
	}{
		"an SSD":              {judge("d", latencies(100, 200*time.Microsecond, 5*time.Millisecond)), OK},
		"a disk that turns":   {judge("d", latencies(100, 12*time.Millisecond, 20*time.Millisecond)), Warn},
		"a stall":             {judge("d", latencies(100, time.Millisecond, 400*time.Millisecond)), Warn},
		"slower than beats":   {judge("d", latencies(10, 150*time.Millisecond, 200*time.Millisecond)), Fail},
		"space":               {judgeSpace("d", 5<<30, 1<<20, 0), OK},
		"less than the state": {judgeSpace("d", 5<<30, 6<<30, 0), Warn},
		"little space":        {judgeSpace("d", 900<<20, 0, 0), Warn},
		"no space":            {judgeSpace("d", 100<<20, 0, 0), Fail},
		"a full disk of past": {judgeSpace("d", 100<<20, 1<<20, 9<<30), OK},
		"many files":          {files("n", 1<<20), OK},
		"a shell's files":     {files("n", 1024), Warn},
		"no files":            {files("n", 128), Fail},
	} {
		if k.got.Status != k.want || (k.want == OK) != (k.got.Advice == "") {
			t.Errorf("%s: %+v, want %s", name, k.got, k.want)
		}
	}
}

// unwritableFS is a fake file system on which creating a file fails with a permission error.
type unwritableFS struct{ persist.FS }

func (unwritableFS) Create(string) (persist.File, error) { return nil, fs.ErrPermission }

func TestMeasureLeavesNothing(t *testing.T) {
	mem := persist.NewMemFS()
	if err := mem.MkdirAll("d"); err != nil {
		t.Fatal(err)
	}
	took, err := measure(mem, "d")
	if err != nil || len(took) == 0 || len(took) > fsyncWrites {
		t.Fatalf("%d times, %v", len(took), err)
	}
	if names, err := mem.List("d"); err != nil || len(names) != 0 {
		t.Errorf("left behind: %v, %v", names, err)
	}
	if c := fsync(unwritableFS{mem}, "d", "d"); c.Status != Fail || c.Advice == "" {
		t.Errorf("not writable: %+v", c)
	}
}

func nodeWithOffset(name string, offset, trip float64) client.StatusNode {
	return client.StatusNode{Name: name, ID: name, Alive: true, ClockOffsetMs: &offset, RoundTripMs: trip, Version: "v1", Machine: 1, Arch: "linux/amd64"}
}

// The doctor command does not report a clock offset that is small enough to be explained by the
// round-trip time of the measurement.
func TestClocks(t *testing.T) {
	for name, k := range map[string]struct {
		nodes    []client.StatusNode
		want     Status
		wantText string
	}{
		"together":          {[]client.StatusNode{nodeWithOffset("n1", 3, 2), nodeWithOffset("n2", -4, 2)}, OK, "n1 +3 ms (±1), n2 -4 ms"},
		"rounds to none":    {[]client.StatusNode{nodeWithOffset("n1", -0.3, 2)}, OK, "n1 +0 ms (±1)"},
		"a slow answer":     {[]client.StatusNode{nodeWithOffset("n1", 0, 2), nodeWithOffset("n2", 900, 1800)}, OK, "n2 +900 ms (±900)"},
		"apart":             {[]client.StatusNode{nodeWithOffset("n1", 0, 2), nodeWithOffset("n2", 700, 2)}, Warn, "clock skew between the nodes"},
		"far apart":         {[]client.StatusNode{nodeWithOffset("n1", -6000, 2), nodeWithOffset("n2", 6000, 2)}, Fail, "clock skew between the nodes"},
		"all far from here": {[]client.StatusNode{nodeWithOffset("n1", 60000, 2), nodeWithOffset("n2", 60010, 2)}, Warn, "this host's clock differs"},
	} {
		c := clocks(k.nodes)
		if c.Status != k.want || !strings.Contains(c.Seen+c.Advice, k.wantText) {
			t.Errorf("%s: %+v, want %s, %q", name, c, k.want, k.wantText)
		}
	}
	near := nearest(&client.Status{Nodes: []client.StatusNode{nodeWithOffset("n1", 5, 1)}}, &client.Status{Nodes: []client.StatusNode{nodeWithOffset("n1", 90, 400)}})
	if n := near.Nodes[0]; *n.ClockOffsetMs != 5 || n.RoundTripMs != 1 {
		t.Errorf("nearest: %v, %v", *n.ClockOffsetMs, n.RoundTripMs)
	}
}

func TestMixedMembers(t *testing.T) {
	n1, n2, n3 := nodeWithOffset("n1", 0, 1), nodeWithOffset("n2", 0, 1), nodeWithOffset("n3", 0, 1)
	nodes := []client.StatusNode{n1, n2, n3}
	if v, a := versions(nodes), architectures(nodes); v.Status != OK || a.Status != OK {
		t.Errorf("equal: %+v, %+v", v, a)
	}
	nodes[1].Version, nodes[2].Arch = "v2", "linux/arm64"
	if v := versions(nodes); v.Status != Warn || v.Seen != "v1 on n1 n3, v2 on n2, machine version 1" {
		t.Errorf("versions: %+v", v)
	}
	if a := architectures(nodes); a.Status != Warn || a.Seen != "linux/amd64 on n1 n2, linux/arm64 on n3" {
		t.Errorf("architectures: %+v", a)
	}
	nodes[1].Version, nodes[1].Machine = "v1", 2
	if v := versions(nodes); v.Status != Warn {
		t.Errorf("machines: %+v", v)
	}
}

func TestDurability(t *testing.T) {
	for name, k := range map[string]struct {
		modes    [3]string
		n3Role   string // the role of n3
		want     Status
		wantSeen string
	}{
		"all on disk":           {[3]string{"fsync", "fsync", "fsync"}, "follower", OK, "fsync"},
		"a majority in memory":  {[3]string{"fsync", "memory", "memory"}, "follower", Warn, "fsync on n1, memory on n2 n3"},
		"one is async":          {[3]string{"fsync", "fsync", "async"}, "follower", Warn, "async on n3, fsync on n1 n2"},
		"all in memory":         {[3]string{"memory", "memory", "memory"}, "follower", Warn, "memory"},
		"an observer in memory": {[3]string{"fsync", "fsync", "memory"}, "observer", OK, "fsync"},
	} {
		nodes := []client.StatusNode{nodeWithOffset("n1", 0, 1), nodeWithOffset("n2", 0, 1), nodeWithOffset("n3", 0, 1)}
		for i, mode := range k.modes {
			nodes[i].Durability = mode
		}
		nodes[2].Role = k.n3Role
		if c := durability(nodes); c.Status != k.want || c.Seen != k.wantSeen {
			t.Errorf("%s: %+v, want %s, %q", name, c, k.want, k.wantSeen)
		}
	}
}

func TestLeaseReads(t *testing.T) {
	nodes := []client.StatusNode{{Name: "n1", Alive: true, LeaseReads: true}, {Name: "n2"}}
	if got := leaseReads(nodes); got != nil {
		t.Errorf("with a node that is down: %+v", got)
	}
	nodes[1].Alive = true
	if got := leaseReads(nodes); len(got) != 1 || got[0].Status != Warn || got[0].Seen != "disabled on n2, enabled on n1" {
		t.Errorf("on one node: %+v", got)
	}
}

// Members that differ in --cert, have diverged, or whose limits exceed their memory get a warning.
func TestMemberSettings(t *testing.T) {
	cert := &client.CertificateStatus{}
	for _, c := range []struct {
		second client.StatusNode
		want   string
	}{
		{client.StatusNode{Alive: true, Certificate: cert}, ""},
		{client.StatusNode{Alive: true}, "--cert is set on n1, but not on n2"},
		{client.StatusNode{Alive: true, Role: "observer"}, ""},
		{client.StatusNode{}, ""},
		{client.StatusNode{Alive: true, Certificate: cert, Divergence: &wire.Divergence{Count: 2, At: 9, HealedBy: 12}},
			"its state diverged and was repaired (count 2 since its start, last at index 9)"},
		{client.StatusNode{Alive: true, Certificate: cert, Diverged: true, Divergence: &wire.Divergence{Count: 1, At: 9}}, ""}, // an alarm
		{client.StatusNode{Alive: true, Certificate: cert, Overcommitted: true}, "the limits add up to more than the memory of n2"},
	} {
		c.second.Name = "n2"
		s := &client.Status{Cluster: "c", Nodes: []client.StatusNode{{Name: "n1", Alive: true, Certificate: cert}, c.second}}
		got := ""
		for _, check := range append(Mismatches(t.Context(), client.Config{}, s), Overcommitted(s.Nodes)...) {
			got += check.Seen
		}
		if got != c.want {
			t.Errorf("%+v: %q, want %q", c.second, got, c.want)
		}
	}
}

func TestBackups(t *testing.T) {
	usual := client.BackupStatus{EverySeconds: 3600, Keep: 24}
	for _, c := range []struct {
		second *client.BackupStatus
		want   string
	}{
		{&usual, ""},
		{nil, "--backup-to is set on n1, but not on n2"},
		{&client.BackupStatus{EverySeconds: 3600, Keep: 500}, "every 1h0m0s keeping 24 on n1, every 1h0m0s keeping 500 on n2"},
		{&client.BackupStatus{EverySeconds: 3600, Keep: 24, Elsewhere: true}, "the newest backup is not in the destination of n2"},
	} {
		s := &client.Status{Cluster: "c", Nodes: []client.StatusNode{{Name: "n1", Alive: true, Backup: &usual}, {Name: "n2", Alive: true, Backup: c.second}}}
		got := ""
		for _, check := range Mismatches(t.Context(), client.Config{}, s) {
			got += check.Seen
		}
		if got != c.want {
			t.Errorf("%+v: %q, want %q", c.second, got, c.want)
		}
	}
}

// A member that may lead needs a backup destination if another member has one.
func TestMissingBackupDestinations(t *testing.T) {
	with := func(name, role string) client.StatusNode {
		return client.StatusNode{Name: name, Role: role, Alive: true, Version: "0.4", Backup: &client.BackupStatus{}}
	}
	without := func(name, role string) client.StatusNode {
		return client.StatusNode{Name: name, Role: role, Alive: true, Version: "0.4"}
	}
	for name, c := range map[string]struct {
		nodes []client.StatusNode
		want  string
	}{
		"none has one":        {[]client.StatusNode{without("a", "leader"), without("b", "follower")}, ""},
		"only the leader":     {[]client.StatusNode{with("a", "leader"), without("b", "follower"), without("c", "learner")}, "--backup-to is set on a, but not on b c"},
		"all but the leader":  {[]client.StatusNode{without("a", "leader"), with("b", "follower"), with("c", "follower")}, "--backup-to is set on b c, but not on a"},
		"only an observer":    {[]client.StatusNode{without("a", "leader"), with("o", "observer")}, "--backup-to is set on o, but not on a"},
		"two observers":       {[]client.StatusNode{without("a", "leader"), with("o", "observer"), with("p", "observer")}, ""},
		"all but an observer": {[]client.StatusNode{with("a", "leader"), without("o", "observer")}, ""},
		"a joining node":      {[]client.StatusNode{with("a", "leader"), without("j", "joining")}, ""},
		"a member is down":    {[]client.StatusNode{with("a", "leader"), {Name: "b"}}, ""},
	} {
		got := ""
		for _, check := range backups(c.nodes) {
			got += check.Seen
		}
		if got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

// A single voter is deliberate, unless enough learners stand by to survive its failure.
func TestSingleVoterWithLearners(t *testing.T) {
	for roles, warns := range map[string]bool{"": false, "learner": false, "observer observer": false, "learner learner": true} {
		s := &client.Status{Cluster: "c", Voters: 1, VotersTarget: 1, Nodes: []client.StatusNode{{Role: "leader", Alive: true}}}
		for role := range strings.FieldsSeq(roles) {
			s.Nodes = append(s.Nodes, client.StatusNode{Role: role, Alive: true})
		}
		if got := Mismatches(t.Context(), client.Config{}, s); (len(got) == 1) != warns {
			t.Errorf("beside %q: %v", roles, got)
		}
	}
}

func TestHealth(t *testing.T) {
	for want, s := range map[Status]client.Status{
		OK:   {Leader: "n1", Health: client.Healthy, Voters: 3, Tolerates: 1},
		Warn: {Leader: "n1", Health: client.Healthy, Voters: 3},
		Fail: {Health: client.Degraded, Why: "n3 does not answer", Voters: 3},
	} {
		if c := health(&s); c.Status != want {
			t.Errorf("%+v, want %s", c, want)
		}
	}
	nodes := []client.StatusNode{{Name: "n1"}, {Name: "n2", Alarms: []client.Alarm{{Name: "disk_full", Text: "no space left"}, {Name: "second_leader", Text: "from n3"}}}}
	found := alarms(nodes)
	if len(found) != 2 || found[0].Status != Fail || found[0].Of != "n2 disk_full" || found[0].Seen != "no space left" || found[1].Advice != otherAdvice {
		t.Errorf("alarms: %+v", found)
	}
}

// The port check fails if another program is using the node's port, for either TCP or UDP.
func TestPort(t *testing.T) {
	addr := wiretest.Addrs(t, 1)[0]
	l, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			c.Close() // hang up at once, so that the listener does not look like a node
		}
	}()
	p, err := net.ListenPacket("udp", addr)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range port(t.Context(), addr, client.Config{Timeout: 5 * time.Second}) {
		if c.Status != Fail || !strings.Contains(c.Seen, "not a syncsh node") {
			t.Errorf("taken: %+v", c)
		}
	}
	if err := errors.Join(l.Close(), p.Close()); err != nil {
		t.Fatal(err)
	}
	for _, c := range port(t.Context(), addr, client.Config{Timeout: 5 * time.Second}) {
		if c.Status != OK {
			t.Errorf("free: %+v", c)
		}
	}
}

// A web server rejects a cluster key as a node with another key would, but only the node passes.
func TestPortWithAKey(t *testing.T) {
	keyFiles := []string{filepath.Join(t.TempDir(), "key"), filepath.Join(t.TempDir(), "key")}
	for _, file := range keyFiles {
		if err := os.WriteFile(file, []byte(secure.NewKey().Line()+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	n := testcluster.Launch(t, node.Config{Name: "n1", Addr: "127.0.0.1:0", Single: true, KeyFile: keyFiles[0]})
	web := httptest.NewUnstartedServer(nil)
	web.Config.ConnState = func(c net.Conn, state http.ConnState) {
		if state == http.StateNew {
			c.Write([]byte(strings.Repeat("HTTP/1.0 400 Bad Request\r\n", 20)))
		}
	}
	web.Start()
	defer web.Close()
	conf := client.Config{KeyFile: keyFiles[1], Timeout: 5 * time.Second}
	for addr, want := range map[string]Status{n.Addr(): OK, web.Listener.Addr().String(): Fail} {
		if tcp := port(t.Context(), addr, conf)[0]; tcp.Status != want {
			t.Errorf("%+v, want %s", tcp, want)
		}
	}
}

// The advice for an alarm must say when it is safe to follow. For example, the advice for
// log_missing must mention a majority, because wiping a node is safe only if a majority of the
// nodes is intact.
func TestAdviceNamesItsConditions(t *testing.T) {
	for alarm, want := range map[string]string{"log_missing": "a majority", "disk_full": "log_missing", "state_quota": "state_bytes"} {
		found := alarms([]client.StatusNode{{Name: "n1", Alarms: []client.Alarm{{Name: alarm}}}})
		if !strings.Contains(found[0].Advice, want) {
			t.Errorf("%s: %q does not mention %s", alarm, found[0].Advice, want)
		}
	}
}

// A comparison that lacks a member is never ok, and names that member.
func TestComparisonsNameWhatTheyLeftOut(t *testing.T) {
	nodes := []client.StatusNode{nodeWithOffset("n1", 0, 1), nodeWithOffset("n2", 0, 1), {Name: "n3"}}
	nodes[0].Durability, nodes[1].Durability = "fsync", "fsync"
	for _, c := range []Check{clocks(nodes), versions(nodes), architectures(nodes), durability(nodes)} {
		if c.Status != Skip || !strings.HasSuffix(c.Seen, "; not checked: n3") {
			t.Errorf("n3 is down: %+v", c)
		}
	}
	nodes[1].Durability = "async"
	if c := durability(nodes); c.Status != Warn || !strings.HasSuffix(c.Seen, "; not checked: n3") {
		t.Errorf("the others differ: %+v", c)
	}
	nodes[1].Durability, nodes[2].Role = "fsync", "observer"
	if c := durability(nodes); c.Status != OK {
		t.Errorf("an observer is down: %+v", c)
	}
}

func TestCertificateThatSomeClientsReject(t *testing.T) {
	cert := &client.CertificateStatus{Names: []string{"127.0.0.1"}, Doubt: "has an RSA key of only 1024 bits"}
	got := certificates([]client.StatusNode{{Name: "n1", Addr: "127.0.0.1:7400", Certificate: cert}}, nil)
	if len(got) != 1 || got[0].Status != Warn || got[0].Seen != cert.Doubt {
		t.Errorf("%+v", got)
	}
}

// A voter has come back with an empty disk, as a learner of the same name.
func TestMemberThatLostItsData(t *testing.T) {
	s := &client.Status{Nodes: []client.StatusNode{{Name: "n2", ID: "0a"}, {Name: "n2", ID: "0b", Role: "learner", Alive: true, Via: "n1"}}}
	got := reach(t.Context(), client.Config{}, s, &client.NodeStatus{}, nil)[0]
	if !strings.Contains(got.Advice, "'syncsh member replace 0a 0b'") {
		t.Errorf("%+v", got)
	}
	s.Nodes[1].Role = "follower" // it has been promoted
	if got := reach(t.Context(), client.Config{}, s, &client.NodeStatus{}, nil)[0]; !strings.Contains(got.Advice, "'syncsh member remove 0a'") {
		t.Errorf("%+v", got)
	}
}

// A node whose key file is a bind mount does not see a key that was added by replacing the file.
func TestKeyThatNoMemberKnows(t *testing.T) {
	old, added := secure.NewKey(), secure.NewKey()
	conf := client.Config{KeyFile: filepath.Join(t.TempDir(), "key")}
	if err := os.WriteFile(conf.KeyFile, []byte(old.Line()+"\n"+added.Line()), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		known []string
		warns bool
	}{{[]string{old.Mark()}, true}, {[]string{old.Mark(), added.Mark()}, false}, {nil, false}} {
		s := &client.Status{Cluster: "c", Nodes: []client.StatusNode{{Name: "n1", Alive: true, Keys: c.known}, {Name: "n2"}}}
		got := Mismatches(t.Context(), conf, s)
		if c.warns != (len(got) > 0) || (c.warns && !strings.Contains(got[0].Seen, added.Mark())) {
			t.Errorf("the members know %v: %+v", c.known, got)
		}
	}
}

func TestKeysAndUnreachableMembers(t *testing.T) {
	nodes := []client.StatusNode{{Name: "n1", Alive: true, MachineMax: 4, Keys: []string{"aa", "bb"}}, {Name: "n2", Alive: true, MachineMax: 4, Keys: []string{"bb", "aa"}}, {Name: "n3"}}
	if got := clusterKeys(nodes); got != nil {
		t.Errorf("the same keys in another order: %+v", got)
	}
	nodes[1].Keys = []string{"aa"}
	if got := clusterKeys(nodes); len(got) != 1 || got[0].Status != Warn || got[0].Seen != "aa on n2, aa+bb on n1" {
		t.Errorf("n2 lacks the new key: %+v", got)
	}
	if got := unchecked(nodes); len(got) != 1 || got[0].Status != Skip || got[0].Of != "n3" {
		t.Errorf("n3 is down: %+v", got)
	}
}

// A member that rejects the client's key is reachable, so the advice must not blame the network.
func TestRelayedMember(t *testing.T) {
	keyFile := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(keyFile, []byte(secure.NewKey().Line()+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	secured := testcluster.Launch(t, node.Config{Name: "n2", Addr: "127.0.0.1:0", Single: true, KeyFile: keyFile})
	for addr, want := range map[string]string{
		secured.Addr():          "it rejects the credentials that n1 accepts",
		wiretest.Addrs(t, 1)[0]: "not reachable from this host",
	} {
		check := relayed(t.Context(), client.Config{Timeout: 5 * time.Second}, client.StatusNode{Name: "n2", Addr: addr, Via: "n1"})
		if !strings.HasPrefix(check.Seen, want) {
			t.Errorf("%q, want %q", check.Seen, want)
		}
	}
}

// A node that has heard of a cluster must not be told to bootstrap another.
func TestAdviceWithoutCluster(t *testing.T) {
	for why, want := range map[string]string{
		"waiting for 3 nodes, found 1: n1":                                                 "a single node needs --expect 1",
		"cluster " + strings.Repeat("c", 32) + " has no running member; start its members": "start its members",
	} {
		if c := noCluster("x:1", "no cluster yet: "+why); c.Status != Fail || !strings.HasSuffix(c.Advice, want) {
			t.Errorf("%s: %+v", why, c)
		}
	}
}

// A failed timer degrades the cluster, but must not hide the checks that need a query.
func TestFailedTimerHidesNoCheck(t *testing.T) {
	nodes := testcluster.Start(t, 1, nil)
	nodes.AwaitHealthy()
	c := nodes.Dial(client.Config{})
	if _, err := c.AddUser(t.Context(), "anna", "read"); err != nil {
		t.Fatal(err)
	}
	const source = `local T = object "t"
function T:init() after(0, "fail") end
function T.replicated:fail() error("not yet") end`
	if _, _, err := c.Deploy(t.Context(), []client.Script{{Name: "t.lua", Source: source}}); err != nil {
		t.Fatal(err)
	}
	s := nodes.AwaitStatus("an alarm", func(s *client.Status) bool { return len(s.Nodes[0].Alarms) > 0 })
	if checks := unenforcedUsers(t.Context(), c, s, &client.NodeStatus{}); len(checks) != 1 || checks[0].Status != Warn {
		t.Errorf("got %+v, want a warning of users without a key", checks)
	}
	c.Close() // the rules are current, so only a failed query shows that they are checked
	if checks := scriptRules(t.Context(), c, s); len(checks) != 1 {
		t.Errorf("got %+v, want a check of the rules", checks)
	}
	s.Nodes[0].Alarms = append(s.Nodes[0].Alarms, client.Alarm{Name: wire.AlarmDiskFull})
	if answersQueries(s) {
		t.Error("doctor would query a node whose disk is full")
	}
}
