//go:build unix

package clients

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
	"github.com/syncsh/syncsh/scripts"
)

// contenders is the number of processes that compete in each language.
const contenders = 4

// A helperRow says how to test hold or consume with a built-in object. A lock is always named "door".
type helperRow struct {
	object  string
	mode    string  // of an rwlock
	methods string  // those that the helper calls
	atOnce  int     // how many contenders may work at a time
	block   [][]any // calls that make contenders wait
	unblock [][]any // calls that admit the first of them
	next    [][]any // calls that admit another, once one has finished
	noise   [][]any // calls that are no reason for a waiter to write
	waiters []any   // the path of the table that has an entry for each waiter
}

const (
	lockMethods  = "acquire prolong release is_acquired"
	roomMethods  = "acquire prolong release is_held"
	queueMethods = "reserve_or_wait reserve_once stop_waiting is_waiting empty extend ack release"
)

var helperRows = []helperRow{
	{
		object: "lock", methods: lockMethods, atOnce: 1, waiters: []any{"held", "door", "line"},
		block:   [][]any{{"try_acquire", "door", "ann", 3600}},
		unblock: [][]any{{"release", "door", "ann"}},
		noise:   [][]any{{"try_acquire", "gate", "ann", 3600}, {"release", "gate", "ann"}},
	},
	{
		object: "semaphore", methods: roomMethods, atOnce: 2, waiters: []any{"rooms", "door", "line"},
		block:   [][]any{{"configure", "door", 2}, {"try_acquire", "door", "ann", 3600}, {"try_acquire", "door", "ben", 3600}},
		unblock: [][]any{{"release", "door", "ann"}, {"release", "door", "ben"}},
		noise:   [][]any{{"configure", "gate", 1}, {"try_acquire", "gate", "ann", 3600}, {"release", "gate", "ann"}},
	},
	{
		object: "rwlock", mode: "write", methods: roomMethods, atOnce: 1, waiters: []any{"rooms", "door", "line"},
		block:   [][]any{{"try_acquire", "door", "ann", "read", 3600}},
		unblock: [][]any{{"release", "door", "ann"}},
		noise:   [][]any{{"try_acquire", "gate", "ann", "write", 3600}, {"release", "gate", "ann"}},
	},
	{
		object: "rwlock", mode: "read", methods: roomMethods, atOnce: contenders, waiters: []any{"rooms", "door", "line"},
		block:   [][]any{{"try_acquire", "door", "ann", "write", 3600}},
		unblock: [][]any{{"release", "door", "ann"}},
	},
	{
		object: "queue", methods: queueMethods, atOnce: 1, waiters: []any{"idle"},
		unblock: [][]any{{"put", "job"}},
		next:    [][]any{{"put", "job"}},
	},
	{
		object: "pqueue", methods: queueMethods, atOnce: 1, waiters: []any{"idle"},
		unblock: [][]any{{"put", "job", 1}},
		next:    [][]any{{"put", "job", 1}},
	},
}

// helperDefinitions finds the classes that have hold or consume in a generated client.
var helperDefinitions = map[string]*regexp.Regexp{
	"go": regexp.MustCompile(`(?m)^func \(o (\w+)\) (?:Hold|Consume)\(`),
	"py": regexp.MustCompile(`(?m)^class (?:Async)?(\w+)\b.*\n(?:(?: .*)?\n)*?    def (?:hold|consume)\(`),
	"ts": regexp.MustCompile(`(?m)^export class (\w+) .*\n(?:(?: .*)?\n)*?  (?:hold|consume)<`),
}

// Every built-in object that the generator gives hold or consume is used in every language, on an
// instance. One login may use the instance, and so watch its state. The other may only call the
// methods that the helper needs, and so depends on signals.
func TestHelperTable(t *testing.T) {
	clienttest.Require(t)
	c := nodetest.NewCluster(t, 1, "--durability", "async")
	c.Key = filepath.Join(c.Dir, "cluster.key")
	c.Syncsh("keygen", c.Key)
	cert, private := filepath.Join(c.Dir, "cert.pem"), filepath.Join(c.Dir, "private.pem")
	nodetest.WriteCertificate(t, cert, private)
	c.Nodes[0].Args = append(c.Nodes[0].Args, "--key-file", c.Key, "--cert", cert, "--cert-key", private)
	c.StartAll()
	c.Syncsh("status", "--wait", "60s", "-c", c.Connect())
	admin := c.Dial(t.Context())
	builtins := scripts.All()
	for i := range builtins { // Lua's workers have a poll of their own
		builtins[i].Source = strings.Replace(builtins[i].Source, "listed_check = 60", "listed_check = 3600", 1)
	}
	if _, _, err := admin.Deploy(t.Context(), builtins); err != nil {
		t.Fatal(err)
	}

	dir := t.TempDir()
	for language, command := range buildContenders(c, dir) {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			team := startContenders(t, dir, command, "NODE_EXTRA_CA_CERTS="+cert, "SSL_CERT_FILE="+cert)
			for _, row := range helperRows {
				for _, login := range []string{"object", "methods"} {
					name := row.object + row.mode + "_" + login
					passed := t.Run(name, func(t *testing.T) {
						x := &contest{t: t, helperRow: row, team: team, admin: admin, instance: language + "_" + name}
						x.prepare(c.Nodes[0].Addr, login == "methods")
						x.run()
					})
					if !passed {
						return // the contenders are in an unknown state
					}
				}
			}
		})
	}
}

// buildContenders generates the clients, switches their polling off, and returns the command of a
// contender for each language.
func buildContenders(c *nodetest.Cluster, dir string) map[string][]string {
	t := c.T
	for language, definition := range helperDefinitions {
		file := filepath.Join(dir, "syncsh."+language)
		generate := []string{"generate", language, "-o", file, "-c", c.Connect()}
		if language == "go" {
			generate = append(generate, "--package", "main")
		}
		c.Syncsh(generate...)
		checkHelperRows(t, file, definition)
		nodetest.CopyFile(t, "../testdata/clients/contender."+language, filepath.Join(dir, "contender."+language))
	}

	// A poll would hide a missed wakeup. Each wait therefore lasts until its deadline, or an hour.
	python, typescript := filepath.Join(dir, "syncsh.py"), filepath.Join(dir, "syncsh.ts")
	rewrite(t, python, python, "_UNWATCHED = 0.5", "_UNWATCHED = 3600", "+ interval, self.by", "+ 3600, self.by")
	rewrite(t, typescript, typescript, "const _POLL = 1000", "const _POLL = 3600_000", "Math.min(wait.interval,", "Math.min(3600_000,")
	overlay := map[string]string{
		"testdata/contender/contender.go": filepath.Join(dir, "contender.go"),
		"testdata/contender/syncsh.go":    filepath.Join(dir, "syncsh.go"),
	}
	for file, changes := range map[string][]string{
		"../../../../client/waiter.go": {"pause := w.interval", "pause := time.Hour"},
		"../../../shell/watchwait.go": {
			"signalWaitMax = 5 * time.Second", "signalWaitMax = time.Hour", "min(max(2*n.pause, lookMin), lookMax)", "time.Hour",
		},
	} {
		overlay[file] = filepath.Join(dir, filepath.Base(file))
		rewrite(t, file, overlay[file], changes...)
	}

	config, _ := json.Marshal(map[string]any{"Replace": overlay})
	program := filepath.Join(dir, "contender")
	if err := os.WriteFile(program+".json", config, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, command := range [][]string{
		{"go", "build", "-buildvcs=false", "-ldflags=-w", "-overlay", program + ".json", "-o", program, "./testdata/contender"},
		{"python3", "-m", "compileall", "-q", python}, // once rather than in each process
	} {
		if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", command, err, out)
		}
	}
	clienttest.CompileClients(c, dir, "contender")
	return map[string][]string{
		"go": {program, "go"}, "lua": {program, "lua"}, "typescript": {"node", "contender.js"},
		"python": {"python3", "contender.py", "threads"}, "asyncio": {"python3", "contender.py", "asyncio"},
	}
}

// checkHelperRows checks that the table has exactly the objects with a helper in a generated client.
func checkHelperRows(t *testing.T, file string, definition *regexp.Regexp) {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var generated, tested []string
	for _, match := range definition.FindAllStringSubmatch(string(text), -1) {
		if object := strings.ToLower(match[1]); !strings.HasSuffix(object, "ledger") { // its hold is an ordinary method
			generated = append(generated, object)
		}
	}
	for _, row := range helperRows {
		tested = append(tested, row.object)
	}
	slices.Sort(generated)
	slices.Sort(tested)
	generated = slices.Compact(generated)
	tested = slices.Compact(tested)
	if !slices.Equal(generated, tested) {
		t.Fatalf("%s has helpers for %v, and the table has rows for %v", filepath.Base(file), generated, tested)
	}
}

// rewrite copies a file, and replaces strings. changes has pairs of an old and a new one.
func rewrite(t *testing.T, from, to string, changes ...string) {
	source, err := os.ReadFile(from)
	if err != nil {
		t.Fatal(err)
	}
	text := string(source)
	for pair := range slices.Chunk(changes, 2) {
		if strings.Count(text, pair[0]) != 1 {
			t.Fatalf("%s must contain %q exactly once", from, pair[0])
		}
		text = strings.Replace(text, pair[0], pair[1], 1)
	}
	if err := os.WriteFile(to, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// A team is the contenders of one language. Each reads a contention from its input, and then waits
// for the lock or for one job. Once it has that, it prints "working" and reads another line before
// it finishes. At the end it prints "done", "timeout" or, after SIGINT, "cancelled".
type team struct {
	programs []*clienttest.Program
	reports  chan contenderReport
}

type contention struct {
	Connect  string  `json:"connect"`
	Object   string  `json:"object"`
	Instance string  `json:"instance"`
	Mode     string  `json:"mode"`
	Wait     float64 `json:"wait"` // seconds
}

type contenderReport struct {
	from int
	line string
}

func startContenders(t *testing.T, dir string, command []string, env ...string) *team {
	started := &team{reports: make(chan contenderReport)}
	for i := range contenders {
		p := clienttest.StartProgram((&nodetest.Cluster{T: t}), dir, command, env...)
		started.programs = append(started.programs, p)
		go func() {
			report := func(line string) {
				select {
				case started.reports <- contenderReport{i, line}:
				case <-t.Context().Done():
				}
			}
			for p.Out.Scan() {
				report(p.Out.Text())
			}
			report("exited")
		}()
	}
	return started
}

// A contest is one cell of the table: a row, a language and a login.
type contest struct {
	helperRow
	*team
	t        *testing.T
	admin    *client.Client
	instance string
	connect  string
}

// prepare creates the instance and its user.
func (x *contest) prepare(addr string, onlyMethods bool) {
	ctx := x.t.Context()
	if err := x.admin.Create(ctx, x.instance, x.object); err != nil {
		x.t.Fatal(err)
	}
	permissions := []string{"call:" + x.instance}
	if onlyMethods {
		permissions = nil
		for method := range strings.FieldsSeq(x.methods) {
			permissions = append(permissions, "call:"+x.instance+"."+method)
		}
	}
	secret, err := x.admin.AddUser(ctx, x.instance, permissions...)
	if err != nil {
		x.t.Fatal(err)
	}
	x.connect = client.Target{Addrs: []string{addr}, User: x.instance, Secret: secret}.String()
}

func (x *contest) run() {
	const forever = 3600
	x.call(x.block)
	x.contend(0, forever)
	x.contend(1, forever)
	x.awaitWaiters(2)

	x.contend(2, 0.1)
	x.expect(2, "timeout")
	x.awaitWaiters(2)

	x.contend(3, forever)
	x.awaitWaiters(3)
	if err := x.programs[3].Signal(os.Interrupt); err != nil {
		x.t.Fatal(err)
	}
	x.expect(3, "cancelled")
	x.awaitWaiters(2)

	x.contend(2, forever)
	x.contend(3, forever)
	x.awaitWaiters(contenders)
	x.checkNoiseIsIgnored()
	x.handOver()
	x.checkNothingRemains()
}

// checkNoiseIsIgnored checks that the waiters don't write when other locks are used. Their entries
// would show it, since each acquire postpones the end of its patience.
func (x *contest) checkNoiseIsIgnored() {
	if x.noise == nil {
		return
	}
	// A waiter that starts its watch makes no call either, so it needs no time to settle.
	before := x.get(x.waiters...)
	x.call(x.noise)
	time.Sleep(150 * time.Millisecond) // longer than Python defers its reaction
	if after := x.get(x.waiters...); !reflect.DeepEqual(before, after) {
		x.t.Errorf("the waiters have written: their line was %v, and is %v", before, after)
	}
}

// handOver lets each contender work once.
func (x *contest) handOver() {
	var working []int
	done := 0
	receive := func() {
		switch r := x.receive(); r.line {
		case "working":
			working = append(working, r.from)
		case "done":
			done++
		default:
			x.t.Fatalf("contender %d printed %q", r.from, r.line)
		}
	}
	x.call(x.unblock)
	for left := contenders; left > 0; left-- {
		want := min(x.atOnce, left)
		for len(working) < want {
			receive()
		}
		x.awaitWaiters(left - want)
		if len(working) > want {
			x.t.Fatalf("the contenders %v work at once, want %d", working, want)
		}
		x.programs[working[0]].SendLine("finish")
		working = working[1:]
		if left > 1 {
			x.call(x.next)
		}
	}
	for done < contenders {
		receive()
	}
}

// checkNothingRemains checks that the instance has no holder, waiter, job or timer.
func (x *contest) checkNothingRemains() {
	for field, value := range x.get().(map[string]any) {
		if field != "options" && field != "permits" && entries(value) > 0 {
			x.t.Errorf("%s remains: %v", field, value)
		}
	}
	timers, _, err := x.admin.PendingTimers(x.t.Context(), x.instance, "", 10)
	onlyShared := len(timers) == 1 && timers[0].Method == "expire_due" // outlasts the deadlines that shared it
	if err != nil || (len(timers) > 0 && !onlyShared) {
		x.t.Errorf("timers remain: %v (%v)", timers, err)
	}
}

func (x *contest) contend(who int, wait float64) {
	line, _ := json.Marshal(contention{Connect: x.connect, Object: x.object, Instance: x.instance, Mode: x.mode, Wait: wait})
	x.programs[who].SendLine(string(line))
}

func (x *contest) receive() contenderReport {
	x.t.Helper()
	select {
	case r := <-x.reports:
		return r
	case <-time.After(wiretest.Patience):
		x.t.Fatalf("no contender has continued for %v; the state is %v", wiretest.Patience, x.get())
		return contenderReport{}
	}
}

func (x *contest) expect(who int, want string) {
	x.t.Helper()
	if r := x.receive(); r != (contenderReport{who, want}) {
		x.t.Fatalf("contender %d printed %q, want %q from %d", r.from, r.line, want, who)
	}
}

// awaitWaiters waits until the instance has that many waiters.
func (x *contest) awaitWaiters(want int) {
	x.t.Helper()
	ctx, cancel := context.WithTimeout(x.t.Context(), wiretest.Patience)
	defer cancel()
	for entries(x.get(x.waiters...)) != want {
		if ctx.Err() != nil {
			x.t.Fatalf("want %d waiters; the state is %v", want, x.get())
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func (x *contest) call(calls [][]any) {
	x.t.Helper()
	for _, call := range calls {
		if _, err := x.admin.Call(x.t.Context(), x.instance, call[0].(string), call[1:]...); err != nil {
			x.t.Fatalf("%v: %v", call, err)
		}
	}
}

func (x *contest) get(path ...any) any {
	x.t.Helper()
	value, err := x.admin.Get(x.t.Context(), x.instance, path...)
	if err != nil {
		x.t.Fatal(err)
	}
	return value
}

// entries returns the size of a Lua table, and 0 for other values.
func entries(value any) int {
	if v := reflect.ValueOf(value); v.Kind() == reflect.Map || v.Kind() == reflect.Slice {
		return v.Len()
	}
	return 0
}
