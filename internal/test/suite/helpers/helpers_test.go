package helpers

import (
	"bufio"
	"cmp"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

var (
	helpersRounds  = flag.Int("helpers.rounds", 1, "run so many rounds of all faults, about 45 s each")
	helpersSeed    = flag.Uint64("helpers.seed", 0, "seed of its faults and jobs; 0: a random one")
	helpersLong    = flag.Bool("helpers.long", false, "add faults that outlast the clients' timeout, changes of permissions, and a restore")
	helpersDrivers = flag.String("helpers.drivers", "lua1,lua2,go,python,asyncio,ts", "clients to run")
	helpersClients = flag.String("helpers.clients", "", "take the clients from this commit")
	helpersObjects = flag.String("helpers.objects", "", "take the built-in objects, and so the Lua helpers, from this commit")
)

const (
	helperTTL = 4 * time.Second
	// shutdownStepTimeout is the timeout for each step of shutting down the client programs
	// (drivers).
	shutdownStepTimeout = client.DefaultTimeout + 3*helperTTL
)

// pace returns the pause between two steps of a driver's loop, which the test's own loops follow too.
// The long mode is slower, so that several seeds fit on a small host.
func pace() time.Duration {
	if *helpersLong {
		return time.Second
	}
	return 200 * time.Millisecond
}

// liveDrivers names the client programs (drivers) that use live queries and make calls on behalf of
// users.
var liveDrivers = []string{"python", "asyncio", "go", "ts"}

// TestHelpers tests the client libraries' helpers for locks, elections, queues and the like. It
// runs client programs against three nodes while injecting faults, and checks what the programs log
// against docs/WORKERS.md.
//
// The programs, called drivers, are in testdata/clients/helpers.*. Each does all of the following
// concurrently, through one client, until the file "stop" appears. NAME is the driver's name.
//
//   - It competes with the other drivers for the lock "shared".
//   - It holds the lock "long-NAME" for as long as it can.
//   - It repeatedly acquires the lock "brief-NAME". It releases the lock at once, unless acquiring
//     it was slow, in which case it holds it for one TTL.
//   - It waits one second for the lock "taken", which it must never get.
//   - It calls a counter, and an object that is sometimes being migrated.
//   - It consumes jobs from a queue, and often stops and restarts its consumer.
//   - It receives the events of the topic "tick".
//
// The Lua drivers also campaign in an election, and the others read mirrors (local copies of
// replicated state). The drivers in liveDrivers also read the live query probe:both. On behalf of
// each of the users NAME-a and NAME-b, they call probe:visit and read the live query probe:mine.
//
// Each driver also has work that it never restarts, and that must outlast every fault: it consumes
// the queue "jobs_NAME", waits for the lock "gate-NAME" and watches a counter. And it makes numbered
// writes, linearizable queries and new subscriptions, and cancels waits for locks. It also adds
// keyed and delayed jobs to its queue; see helpers_keyed_test.go. That queue is often paused, and has
// jobs to snooze and to give up; see helpers_failing_test.go.
//
// Meanwhile the test itself checks HTTP, the command line and deploys; see helpers_requests_test.go.
// The drivers are never idle, so another cluster has clients whose sessions expire before a failover.
// The long mode adds longer faults, and two more runs: one changes permissions, and one restores a backup.
//
// The seed determines the faults and the jobs, but not how the processes interleave.
func TestHelpers(t *testing.T) {
	clienttest.Require(t)
	t.Run("expired sessions", failOverAfterExpiry)
	first := cmp.Or(*helpersSeed, 1+rand.Uint64N(1e6))
	for seed := first; seed < first+uint64(effort.Seeds(1, 1, 1)); seed++ {
		t.Logf("again: make integration ONLY=helpers FLAGS='-helpers.rounds %d -helpers.long=%v -helpers.seed %d'", *helpersRounds, *helpersLong, seed)
		t.Run(fmt.Sprintf("%d/faults", seed), func(t *testing.T) {
			r := startHelperRun(t, seed, withoutLogins)
			r.runRounds(func(random *rand.Rand) {
				r.runFaultRound(random)
				if *helpersLong {
					r.runLongFaults(random)
				}
			})
		})
		if *helpersLong {
			t.Run(fmt.Sprintf("%d/permissions", seed), func(t *testing.T) {
				r := startHelperRun(t, seed, withLogins)
				r.runRounds(r.runPermissionFaults)
			})
			t.Run(fmt.Sprintf("%d/restore", seed), func(t *testing.T) {
				startHelperRun(t, seed, withoutLogins).restoreUnderDrivers()
			})
		}
	}
}

// runRounds runs rounds of faults under load, stops the drivers and checks their history.
func (r *helperRun) runRounds(round func(*rand.Rand)) {
	stopTicks := nodetest.InBackground(r.T, r.runProbeLoop)
	stopLoad := nodetest.InBackground(r.T, r.checkRequests, r.produceJobs)
	r.awaitWorking("the start", recoveryTimeout)
	stopKeyedJobs := r.startKeyedJobs()
	stopPauses := nodetest.InBackground(r.T, r.pauseQueues)
	time.Sleep(2 * pace()) // the drivers return to their gates
	random := rand.New(rand.NewPCG(r.seed, 2))
	for range *helpersRounds {
		round(random)
	}
	stopPauses()
	stopKeyedJobs() // or the job that shows a working driver would wait behind their backlog
	r.awaitWorking("the last fault", recoveryTimeout)
	stopLoad()
	stopTicks()
	r.drainAndStopDrivers()
	r.recordFinalState()
	r.recordDeadLetters()

	r.mu.Lock()
	defer r.mu.Unlock()
	r.T.Log(r.history.summary())
	shown := map[string]int{}
	for _, v := range r.history.check() {
		if shown[v.rule+v.driver]++; shown[v.rule+v.driver] <= 2 {
			r.T.Errorf("%s: %s: %s", v.rule, v.driver, v.text)
		}
	}
}

// helperRun is one run of TestHelpers: a cluster behind proxies, and the client programs (drivers)
// that use it.
type helperRun struct {
	*nodetest.Cluster
	seed       uint64
	proxies    []*clienttest.Proxy
	proxyAddrs []string // the proxies' addresses
	// If the cluster has a key, these are its certificate file, and the secrets of the
	// drivers' user "app" and of the test's user "root".
	cert, appSecret, rootSecret string

	directClient *client.Client // a client that bypasses the proxies
	// The calls of directClient must succeed, so they wait for this lock. A fault that outlasts
	// their timeout holds it.
	available sync.RWMutex

	rowsVersion int                   // version of the object "rows"
	jobs        atomic.Int64          // the number of the last job
	workDir     string                // the working directory of the client programs
	programs    []*clienttest.Program // the running drivers

	mu      sync.Mutex
	history history
}

const withLogins, withoutLogins = true, false

// startHelperRun starts a cluster and its drivers. If the test fails, it saves their history.
func startHelperRun(t *testing.T, seed uint64, logins bool) *helperRun {
	r := &helperRun{Cluster: nodetest.NewCluster(t, 3), seed: seed, proxyAddrs: wiretest.Addrs(t, 3)}
	t.Cleanup(func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if t.Failed() {
			t.Logf("the history is in %s", r.history.save(t))
		}
	})
	r.history.drivers = strings.Split(*helpersDrivers, ",")
	r.history.checkAttemptNumbers = *helpersObjects == ""
	for i, p := range r.Nodes {
		p.Args = append(p.Args, "--advertise", r.proxyAddrs[i])
		r.proxies = append(r.proxies, clienttest.StartProxy(t, r.proxyAddrs[i], p.Addr, seed+uint64(i), logins))
	}
	if logins {
		r.requireLogins()
	}
	r.StartAll()
	r.Syncsh("status", "--wait", "60s", "--tolerates", "1", "-c", r.Connect())
	_, r.CLI = sourceAndBinary(t, *helpersObjects)
	r.Syncsh("deploy", "counter", "lock", "queue", "election", "../testdata/clients/probe.lua", "-c", r.Connect())
	r.CLI = ""
	r.dialDirectly()
	if logins {
		r.addUsers()
	}
	if *helpersLong {
		r.must(r.directClient.SetSetting(t.Context(), "session_ttl", (2 * client.DefaultTimeout).Seconds())) // expires in a long fault
	}
	r.deployRows(false)
	r.call("lock", "try_acquire", "taken", "test", 86400)
	r.call("queue", "configure", map[string]int{"tries": 1000})
	for _, name := range r.history.drivers {
		r.must(r.directClient.Create(t.Context(), "jobs_"+name, "queue"))
		r.call("jobs_"+name, "configure", map[string]int{"tries": 1000})
		r.closeGate(name)
	}
	go r.recordStalls(t.Context())
	began := time.Now()
	r.startDrivers()
	r.recordFault("start", began) // no probe has measured the cluster's health yet
	return r
}

func (r *helperRun) must(err error) {
	r.T.Helper()
	if err != nil {
		r.T.Fatal(err)
	}
}

// dialDirectly sets r.directClient to a new client.
func (r *helperRun) dialDirectly() {
	c := nodetest.Dial(r.T.Context(), r.T, client.Config{Addrs: r.proxyAddrs, Timeout: 2 * client.DefaultTimeout, KeyFile: r.Key, Dial: func(ctx context.Context, addr string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", r.Nodes[slices.Index(r.proxyAddrs, addr)].Addr)
	}})
	r.T.Cleanup(func() { c.Close() })
	r.directClient = c
}

// sourceAndBinary returns the source tree and the syncsh binary of a commit. If commit is empty, it
// returns the working tree and the binary under test.
func sourceAndBinary(t *testing.T, commit string) (tree, program string) {
	if commit == "" {
		return "../../../..", nodetest.Binary
	}
	tree = t.TempDir()
	nodetest.RunIn(t, "../../../..", "sh", "-c", `git archive "$0" | tar -x -C "$1"`, commit, tree)
	nodetest.RunIn(t, tree, "go", "build", "-buildvcs=false", "-o", "syncsh", "./cmd/syncsh")
	return tree, filepath.Join(tree, "syncsh")
}

func (r *helperRun) call(object, method string, args ...any) []any {
	r.available.RLock()
	defer r.available.RUnlock()
	values, err := r.directClient.Call(r.T.Context(), object, method, args...)
	if err != nil && r.T.Context().Err() == nil {
		r.T.Errorf("%s:%s: %v", object, method, err)
	}
	return values
}

// deployRows deploys the object "rows". If failMigration is true, it deploys a new version whose
// migration fails partway, which leaves the object unavailable. Otherwise it deploys corrected
// code, which lets that migration finish.
func (r *helperRun) deployRows(failMigration bool) {
	if failMigration || r.rowsVersion == 0 {
		r.rowsVersion++
	}
	source := fmt.Sprintf(`local R = object("rows", {version = %d, stepwise = true})
function R:migrate(from, cursor) if %v then assert(not cursor) return 1 end end
function R.replicated:add() end`, r.rowsVersion, failMigration)
	r.deploy("rows.lua", source)
}

func (r *helperRun) deploy(name, source string) {
	_, _, err := r.directClient.Deploy(r.T.Context(), []client.Script{{Name: name, Source: source}})
	r.must(err)
}

func (r *helperRun) startDrivers() {
	tree, program := sourceAndBinary(r.T, *helpersClients)
	r.CLI = program
	r.workDir, _ = clienttest.WriteClients(r.Cluster, "helpers")
	r.CLI = ""
	nodetest.CopyFile(r.T, "../testdata/clients/helpers.lua", filepath.Join(r.workDir, "helpers.lua"))
	sources := []string{"helpers.go", "helpers_steady.go"}
	if _, err := os.Stat(filepath.Join(tree, "client/mirror.go")); err == nil {
		sources = append(sources, "helpers_mirror.go")
		r.history.mirrorDrivers = slices.DeleteFunc(slices.Clone(r.history.drivers), func(name string) bool { return strings.HasPrefix(name, "lua") })
	}
	if _, err := os.Stat(filepath.Join(tree, "internal/server/watch")); err == nil {
		sources = append(sources, "helpers_live.go")
		r.history.liveQueryDrivers = slices.DeleteFunc(slices.Clone(r.history.drivers), func(name string) bool { return !slices.Contains(liveDrivers, name) })
	}
	if *helpersClients == "" {
		sources = append(sources, "helpers_failing.go")
	}
	build := []string{"go", "build", "-buildvcs=false", "-o", filepath.Join(r.workDir, "driver")}
	for _, name := range sources {
		nodetest.CopyFile(r.T, "../testdata/clients/"+name, filepath.Join(r.workDir, name))
		build = append(build, filepath.Join(r.workDir, name))
	}
	nodetest.RunIn(r.T, tree, build...)
	commands := map[string][]string{
		"lua": {program, "run", "helpers.lua"}, "go": {"./driver"}, "ts": {"node", "helpers.js"},
		"python": {"python3", "helpers.py"}, "asyncio": {"python3", "helpers.py"},
	}
	for i, name := range r.history.drivers {
		first := i % len(r.proxyAddrs)
		target := r.target("app", r.appSecret, slices.Concat(r.proxyAddrs[first:], r.proxyAddrs[:first]))
		p := clienttest.StartProgram(r.Cluster, r.workDir, commands[strings.TrimRight(name, "12")], "NAME="+name, fmt.Sprint("TTL=", helperTTL.Seconds()),
			fmt.Sprint("PACE=", pace().Seconds()), fmt.Sprint("SEED=", r.seed+uint64(i)),
			"SYNCSH_CONNECT="+target, "NODE_EXTRA_CA_CERTS="+r.cert, "SSL_CERT_FILE="+r.cert)
		r.programs = append(r.programs, p)
		go r.readRecords(name, p.Out)
		go r.recordStarvation(r.T.Context(), name, p.Pid)
		r.Await(name+" to start", func() bool { return r.hasRecord(name, "ready", 0) || r.hasRecord(name, "exit", 0) })
		if r.hasRecord(name, "exit", 0) {
			r.T.Fatalf("%s has failed to start", name)
		}
	}
}

// target returns a connection string. It has no login unless the cluster has a key.
func (r *helperRun) target(user, secret string, addrs []string) string {
	if r.Key == "" {
		return strings.Join(addrs, ",")
	}
	return fmt.Sprintf("syncsh://%s:%s@%s", user, secret, strings.Join(addrs, ","))
}

func (r *helperRun) readRecords(driver string, lines *bufio.Scanner) {
	for lines.Scan() {
		r.addRecords(parseRecord(driver, lines.Text()))
	}
	r.addRecords(record{at: time.Now(), driver: driver, kind: "exit"})
}

func (r *helperRun) addRecords(records ...record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history.records = append(r.history.records, records...)
}

// recordFault adds a fault, such as a killed node, to the history. The fault started at the given
// time and has just ended.
func (r *helperRun) recordFault(kind string, began time.Time) {
	r.addRecords(record{at: time.Now(), driver: "test", kind: "fault", subject: kind, n: time.Since(began).Milliseconds()})
}

// hasRecord reports whether the named driver (a client program) has logged a record of the given
// kind whose field n is at least minN.
func (r *helperRun) hasRecord(driver, kind string, minN int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.ContainsFunc(r.history.records, func(x record) bool { return x.driver == driver && x.kind == kind && x.n >= minN })
}

// awaitRecord waits until hasRecord(driver, kind, minN) is true for each of the given drivers
// (client programs). If the wait times out, it returns without failing the test.
func (r *helperRun) awaitRecord(drivers []string, kind string, minN int64) {
	nodetest.PollUntil(shutdownStepTimeout, func() bool {
		return !slices.ContainsFunc(drivers, func(driver string) bool { return !r.hasRecord(driver, kind, minN) })
	})
}

// runProbeLoop calls the Lua method probe:tick repeatedly until ctx is canceled. Each call emits
// one event, which the client programs must receive. The method also competes for the two locks
// that are named after each program, such as "long-python" and "brief-python": it briefly takes any
// of them that has just become free.
//
// If a call is slow, runProbeLoop records that the cluster was unhealthy during the call, as if the
// test had injected a fault. The history checks tolerate lost locks and slow calls during such
// periods.
func (r *helperRun) runProbeLoop(ctx context.Context) {
	var locks []string
	for _, name := range r.history.drivers {
		locks = append(locks, "long-"+name, "brief-"+name)
	}
	for ; ctx.Err() == nil; time.Sleep(pace() / 4) {
		began := time.Now()
		var n int64
		var tokens map[string]int64
		if err := client.Scan(r.call("probe", "tick", locks), &n, &tokens); err != nil {
			r.T.Error(err)
		}
		if time.Since(began) > helperTTL/8 {
			r.recordFault("slow", began)
		}
		r.addRecords(record{at: time.Now(), driver: "test", kind: "emit", n: n})
		// The call of probe:tick held each of these locks at some unknown time while it was in
		// flight. Record the latest possible time for acquiring the lock, and the earliest possible
		// time for releasing it. The checks then report that two clients held a lock at once only
		// if the overlap is certain.
		for lock, token := range tokens {
			r.addRecords(record{at: time.Now(), driver: "test", kind: "enter", subject: lock, n: token}, record{at: began, driver: "test", kind: "leave", subject: lock, n: token})
		}
	}
}

// produceJobs puts jobs into the queue until ctx is canceled. Some jobs take longer than their TTL,
// and some fail on their first attempt. Others are so large that the cluster does not keep the
// response that delivers them. A client that loses such a response can't get it back by retrying.
func (r *helperRun) produceJobs(ctx context.Context) {
	random := rand.New(rand.NewPCG(r.seed, 1))
	for ctx.Err() == nil {
		job := map[string]any{"seconds": 0.02, "fails": random.IntN(6) == 0}
		if random.IntN(20) == 0 {
			job["seconds"] = 1.2 * helperTTL.Seconds()
		}
		if random.IntN(3) == 0 {
			job["padding"] = strings.Repeat("x", 100_000)
		}
		r.putJob("queue", job)
		time.Sleep(time.Duration(random.Int64N(int64(2 * pace()))))
	}
}

// putJob numbers a job and adds it to a queue. It returns the job's name in the records.
func (r *helperRun) putJob(queue string, job map[string]any) (name string) {
	job["n"] = r.jobs.Add(1)
	name = fmt.Sprint("job-", job["n"])
	r.addRecords(record{at: time.Now(), driver: "test", kind: "put", subject: name})
	r.call(queue, "put", job)
	return name
}

// occupyWorkers gives each driver's own queue a job that outlasts the TTL, with the given
// probability. A fault that follows finds that worker busy, and the others idle.
func (r *helperRun) occupyWorkers(random *rand.Rand, probability float64) {
	for _, name := range r.history.drivers {
		if random.Float64() < probability {
			r.putJob("jobs_"+name, map[string]any{"seconds": 1.5 * helperTTL.Seconds(), "fails": false})
		}
	}
	time.Sleep(helperTTL / 10)
}

// recordStalls records the periods in which the host was too busy to run this process. The checks
// assume that the client programs (drivers) were also paused during those periods.
func (r *helperRun) recordStalls(ctx context.Context) {
	for ctx.Err() == nil {
		began := time.Now()
		time.Sleep(10 * time.Millisecond)
		if time.Since(began) > helperTTL/20 {
			r.recordFault("stall", began)
		}
	}
}

// recordStarvation records the periods in which a driver's main thread spent most of its time waiting
// for a CPU. It relies on Linux's scheduler statistics. The driver can't measure this itself: from
// the inside, a busy host looks the same as a client library that blocks the thread.
func (r *helperRun) recordStarvation(ctx context.Context, driver string, pid int) {
	var before time.Duration
	for began := time.Now(); ctx.Err() == nil; began = time.Now() {
		time.Sleep(helperTTL / 8)
		var ran, waited time.Duration
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/schedstat", pid))
		if _, err := fmt.Sscan(string(text), &ran, &waited); err != nil {
			return
		}
		if d := time.Since(began); waited-before > d*3/4 {
			r.addRecords(record{at: time.Now(), driver: driver, kind: "starved", subject: "cpu", n: d.Milliseconds()})
		}
		before = waited
	}
}

type namedFault struct {
	name   string
	inject func() // returns when the fault has ended
}

// pickVictim picks a random node to inject a fault into. The leader is more likely to be picked
// than the other nodes.
func (r *helperRun) pickVictim(random *rand.Rand) *nodetest.Member {
	if i := random.IntN(2 * len(r.Nodes)); i < len(r.Nodes)-1 {
		return r.Nodes[i]
	}
	return r.Node(r.AwaitHealthy(3).Leader)
}

// runFaultRound injects each fault once, in random order, with healthy periods in between.
func (r *helperRun) runFaultRound(random *rand.Rand) {
	randomDurationInTTLs := func(from, to float64) time.Duration {
		return time.Duration((from + (to-from)*random.Float64()) * float64(helperTTL))
	}
	injectResponseFault := func(proxies []*clienttest.Proxy, f clienttest.ResponseFault, d time.Duration) {
		for _, p := range proxies {
			p.Set(f)
			defer p.Set(clienttest.PassResponses)
		}
		time.Sleep(d)
	}
	faults := []namedFault{
		{"short-delay", func() { injectResponseFault(r.proxies, clienttest.DelayResponses, randomDurationInTTLs(0.8, 0.9)) }},
		{"long-delay", func() {
			// The workers give up their jobs, but their renewals keep the reservations valid.
			r.occupyWorkers(random, 1)
			injectResponseFault(r.proxies, clienttest.DelayResponses, randomDurationInTTLs(1.1, 1.3))
		}},
		{"drop", func() {
			injectResponseFault(r.proxies[random.IntN(3):][:1], clienttest.DropResponses, randomDurationInTTLs(1, 1.3))
		}},
		{"cut", func() { injectResponseFault(r.proxies, clienttest.TruncateResponses, randomDurationInTTLs(0.8, 1)) }},
		{"kill", func() {
			p := r.pickVictim(random)
			p.Kill()
			time.Sleep(randomDurationInTTLs(0.1, 0.5))
			p.MustStart(r.T)
			r.AwaitHealthy(3)
		}},
		{"pause", func() {
			p := r.pickVictim(random)
			p.Freeze()
			time.Sleep(randomDurationInTTLs(0.5, 1.2))
			p.Signal(syscall.SIGCONT)
			r.AwaitHealthy(3)
		}},
	}
	// Make a migration of the object "rows" fail, and fix it only after more than a TTL. Clients of
	// the other objects must not be affected, so this period is not recorded as a fault that would
	// excuse their errors.
	time.Sleep(randomDurationInTTLs(0.3, 0.5))
	r.deployRows(true)
	time.Sleep(randomDurationInTTLs(1.1, 1.2))
	r.deployRows(false)
	for _, i := range random.Perm(len(faults)) {
		began := time.Now()
		faults[i].inject()
		r.recordFault(faults[i].name, began)
		time.Sleep(randomDurationInTTLs(0.5, 0.8))
	}
}

// drainAndStopDrivers lets the drivers (client programs) finish the remaining jobs and receive the
// remaining events. It then stops the drivers, and records how many connections they left open. It
// fails the test if jobs remain in the queue. Any other timeout is left for the history checks to
// report.
func (r *helperRun) drainAndStopDrivers() {
	r.awaitDrained("the shared queue", func() (count int) {
		r.readState(&count, "queue", "count")
		return count
	})
	ticks, err := r.directClient.Get(r.T.Context(), "probe", "pair", "up")
	if err != nil {
		r.T.Fatal(err)
	}
	r.awaitRecord(r.history.drivers, "event", ticks.(int64))
	r.awaitRecord(r.history.drivers, "watch", ticks.(int64))
	r.awaitRecord(r.history.mirrorDrivers, "mirror", ticks.(int64))
	r.awaitRecord(r.history.liveQueryDrivers, "live", ticks.(int64))
	r.awaitRecord(r.history.liveQueryDrivers, "changed", ticks.(int64))
	if err := os.WriteFile(filepath.Join(r.workDir, "stop"), nil, 0o600); err != nil {
		r.T.Fatal(err)
	}
	for _, name := range r.history.drivers {
		r.openGate(name)
	}
	if slices.Contains(r.history.drivers, "python") {
		r.call("jobs_python", "put", map[string]any{"n": 0, "seconds": 0, "fails": false}) // wakes the worker's thread
	}
	r.awaitRecord(r.history.drivers, "left", 0)
	var open int64
	nodetest.PollUntil(shutdownStepTimeout, func() bool {
		open = 0
		for _, p := range r.proxies {
			open += p.ClientConns.Load()
		}
		return open == 0
	})
	r.addRecords(record{at: time.Now(), driver: "test", kind: "left", n: open, text: "connections"})
	for _, p := range r.programs {
		p.In.Close()
	}
	r.awaitRecord(r.history.drivers, "exit", 0)
}
