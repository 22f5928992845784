package clients

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// releaseBeforeIdleList has the fixtures of 0.8, whose queue wakes all its workers for each job.
const releaseBeforeIdleList = "../../release/testdata/05c23bf5"

// workerConcurrency is how many jobs a worker of these tests runs at a time.
const workerConcurrency = 12

// A workerRig is a node with a key, on which workers follow the protocol of testdata/clients/workers.py.
type workerRig struct {
	*nodetest.Cluster
	admin *client.Client
	cert  string
	dir   string // has the programs
}

// newWorkerRig starts a node from a backup of 0.8, so its queue is the one of that release.
func newWorkerRig(t *testing.T) *workerRig {
	clienttest.Require(t)
	c := nodetest.NewCluster(t, 1)
	c.Key = filepath.Join(c.Dir, "cluster.key")
	r := &workerRig{Cluster: c, cert: filepath.Join(c.Dir, "cert.pem")}
	private := filepath.Join(c.Dir, "private.pem")
	c.Syncsh("keygen", c.Key)
	nodetest.WriteCertificate(t, r.cert, private)
	node := c.Nodes[0]
	c.Syncsh("restore", releaseBeforeIdleList+"/backup.snap", "--data", node.Data, "--name", node.Name, "--addr", node.Addr)
	node.Args = append(node.Args, "--key-file", c.Key, "--cert", r.cert, "--cert-key", private)
	c.StartAll()
	c.Syncsh("status", "--wait", "60s", "-c", c.Connect())
	r.admin = c.Dial(t.Context())
	t.Cleanup(func() { r.admin.Close() })
	r.check(r.admin.Drop(t.Context(), "accounts")) // its unfinished migration would keep adding log entries
	return r
}

func (r *workerRig) check(err error) {
	r.T.Helper()
	if err != nil {
		r.T.Fatal(err)
	}
}

// lua runs a chunk on the cluster, with a queue as q.
func (r *workerRig) lua(queue, source string) {
	r.T.Helper()
	_, err := r.admin.ExecLua(r.T.Context(), "local q = "+queue+"\n"+source)
	r.check(err)
}

// awaitLua waits until a condition on the queue q holds.
func (r *workerRig) awaitLua(queue, condition string) {
	r.T.Helper()
	r.Await(queue+": "+condition, func() bool {
		values, err := r.admin.ExecLuaReadOnly(r.T.Context(), "local q = "+queue+"\nreturn "+condition)
		r.check(err)
		return values[0] == true
	})
}

// index returns the last index that the node has applied.
func (r *workerRig) index() uint64 {
	status, err := r.admin.NodeStatus(r.T.Context())
	r.check(err)
	return status.Applied
}

// start starts a worker under a new login, which has the queue's name. The result waits until it has stopped.
func (r *workerRig) start(language, queue, permission string) (awaitEnd func()) {
	secret, err := r.admin.AddUser(r.T.Context(), queue, permission, "call:counter.get,counter.inc")
	r.check(err)
	if language == "go" {
		return r.startGo(client.Config{Addrs: []string{r.Nodes[0].Addr}, User: queue, Secret: secret, Timeout: wiretest.Patience}, queue)
	}
	n := fmt.Sprint(workerConcurrency)
	command := map[string][]string{
		"python":     {"python3", "workers.py", queue, n},
		"asyncio":    {"python3", "workers.py", queue, n, "asyncio"},
		"typescript": {"node", "workers.js", queue, n},
		"lua":        {nodetest.Binary, "run", "workers.lua", queue, n},
	}[language]
	p := clienttest.StartProgram(r.Cluster, r.dir, command, r.environment(queue, secret)...)
	return func() {
		if got := p.ReadLine(); got != "stopped" {
			r.T.Errorf("%s printed %q", queue, got)
		}
	}
}

func (r *workerRig) environment(user, secret string) []string {
	return []string{
		fmt.Sprintf("SYNCSH_CONNECT=syncsh://%s:%s@%s", user, secret, r.Nodes[0].Addr),
		"NODE_EXTRA_CA_CERTS=" + r.cert, "SSL_CERT_FILE=" + r.cert, "SYNCSH_TIMEOUT=60s",
	}
}

func (r *workerRig) startGo(config client.Config, queue string) (awaitEnd func()) {
	c := nodetest.Dial(r.T.Context(), r.T, config)
	stop, ended := make(chan struct{}), make(chan error, 1)
	work := func(ctx context.Context, job client.Job) error {
		n := job.Value.(int64)
		if n < 0 {
			close(stop)
			if _, err := c.Call(ctx, "counter", "inc"); err != nil {
				return err
			}
		}
		for {
			values, err := c.Query(ctx, "counter", "get")
			if err != nil || values[0].(int64) >= max(n, -n) {
				return err
			}
			time.Sleep(50 * time.Millisecond)
		}
	}
	go func() {
		defer c.Close()
		ended <- c.Consume(r.T.Context(), queue, client.ConsumeOptions{Concurrency: workerConcurrency, Stop: stop}, work)
	}()
	return func() { r.check(<-ended) }
}

// exercise has a worker run several jobs at a time, wait for more and stop. If listed is set, the
// worker must join the queue's list of idle workers.
func (r *workerRig) exercise(language, queue, permission string, listed bool) {
	r.check(r.admin.Create(r.T.Context(), queue, "queue"))
	r.lua(queue, fmt.Sprintf("counter:set(0) q:configure({tries = 1}) for _ = 1, %d do q:put(1) end", workerConcurrency+2))
	awaitEnd := r.start(language, queue, strings.ReplaceAll(permission, "Q", queue))
	r.awaitLua(queue, fmt.Sprintf("q.ready_count == 2 and q.count == %d", workerConcurrency+2))
	r.lua(queue, "counter:set(1)")
	idle := "q.count == 0 and q.idle == nil"
	switch {
	case listed && language == "lua": // it starts a worker for each slot
		idle = fmt.Sprintf("q.count == 0 and q.idle_count == %d", workerConcurrency)
	case listed:
		idle = "q.count == 0 and q.idle_count == 1"
	}
	r.awaitLua(queue, idle)
	if listed {
		r.checkWakeups(queue, idle)
	}

	r.lua(queue, "q:put(-3)")
	r.awaitLua(queue, "counter:get() == 2 and q.idle == nil")
	r.lua(queue, "q:put(0) counter:set(3)")
	awaitEnd()
	r.awaitLua(queue, "q.count == 1 and q.ready_count == 1 and select(2, next(q.ready)).tries == 0 and q.dead_count == 0 and not q.alarm")
}

func (r *workerRig) checkWakeups(queue, idle string) {
	var entries []uint64
	for range 5 {
		before := r.index()
		_, err := r.admin.Call(r.T.Context(), queue, "put", 0)
		r.check(err)
		r.awaitLua(queue, idle)
		entries = append(entries, r.index()-before)
	}
	// On a busy machine, a worker may be so late that the queue wakes the others.
	if slices.Min(entries) > 10 {
		r.T.Errorf("%s: the jobs took %v log entries, want 10 at most", queue, entries)
	}
	// This worker is dead. It is the first once the others have had their turns.
	r.lua(queue, "q:reserve_or_wait('!')")
	for range workerConcurrency + 1 {
		r.lua(queue, "q:put(0)")
		r.awaitLua(queue, "q.count == 0")
	}
	r.awaitLua(queue, idle+" and not q.idle['!']")
}

// The workers of all languages run jobs concurrently and stop gracefully, with the queue of 0.8 and
// then with the current one. There a job wakes one of them, unless their login predates that.
func TestWorkers(t *testing.T) {
	r := newWorkerRig(t)
	r.dir, _ = clienttest.WriteClients(r.Cluster, "workers", "../../../../scripts/queue.lua", "counter")
	nodetest.CopyFile(t, "../testdata/clients/workers.lua", filepath.Join(r.dir, "workers.lua"))
	languages := []string{"go", "python", "asyncio", "typescript", "lua"}
	for _, language := range languages {
		r.exercise(language, language+"_old_queue", "call:Q", false)
	}
	r.Syncsh("deploy", "queue", "-c", r.Connect())
	const oldMethods = "call:Q.reserve_once,Q.empty,Q.ack,Q.fail,Q.extend,Q.release"
	for _, language := range languages {
		r.exercise(language, language+"_reader", "call:Q", true)
		r.exercise(language, language+"_narrow", oldMethods+",Q.reserve_or_wait,Q.is_waiting,Q.stop_waiting", true)
		r.exercise(language, language+"_old_login", oldMethods, false)
	}
}

// The workers that the last release generated keep working while the current queue is deployed over
// that release's, which keeps its jobs and its dead letters.
func TestWorkersOfRelease(t *testing.T) {
	released := nodetest.LastRelease(t)
	r := newWorkerRig(t)
	r.CLI = released
	r.Syncsh("deploy", "queue", "-c", r.Connect())
	r.CLI = ""
	dir := t.TempDir()
	clienttest.GenerateWith(r.Cluster, released, dir)
	esbuild := exec.Command(filepath.Join(clienttest.NodeModulesDir, ".bin/esbuild"), "--target=es2022", "--outfile="+filepath.Join(dir, "syncsh.mjs"), filepath.Join(dir, "syncsh.ts"))
	if out, err := esbuild.CombinedOutput(); err != nil {
		t.Fatalf("esbuild: %v\n%s", err, out)
	}
	var programs []*clienttest.Program
	for queue, command := range map[string][]string{
		"python": {"python3", "-u", "-c", `import syncsh
for job in syncsh.Queue(syncsh.Cluster(), "python").consume():
    with job: print(job.value)`},
		"typescript": {"node", "--input-type=module", "-e", `import { Cluster, Queue } from "./syncsh.mjs";
await new Queue(new Cluster(), "typescript").consume((job) => console.log(job.value));`},
	} {
		r.check(r.admin.Create(t.Context(), queue, "queue"))
		r.lua(queue, "q:configure({tries = 1}) q:put('poison') q:fail(q:reserve().receipt) q:put('before')")
		secret, err := r.admin.AddUser(t.Context(), queue, "call:"+queue+".*")
		r.check(err)
		programs = append(programs, clienttest.StartProgram(r.Cluster, dir, command, r.environment(queue, secret)...))
		r.awaitLua(queue, "q.count == 0")
	}
	r.Syncsh("deploy", "queue", "-c", r.Connect())
	for _, queue := range []string{"python", "typescript"} {
		r.lua(queue, "q:reserve_or_wait('dead') q:put('after')")
		r.awaitLua(queue, "q.count == 0 and q:dead_letters()[1].value == 'poison' and q:dropped() == 0")
	}
	for _, p := range programs {
		if got := p.ReadLine() + " " + p.ReadLine(); got != "before after" {
			t.Errorf("%s printed %q", p.Name, got)
		}
	}
}

// A Python loop that hands its jobs to a pool loses none of them.
func TestPythonPool(t *testing.T) {
	clienttest.Require(t)
	c := nodetest.NewCluster(t, 1)
	c.StartAll()
	c.Syncsh("status", "--wait", "60s", "-c", c.Connect())
	c.Syncsh("deploy", "queue", "-c", c.Connect())
	dir := t.TempDir()
	c.Syncsh("generate", "py", "-c", c.Connect(), "-o", filepath.Join(dir, "syncsh.py"))
	nodetest.CopyFile(t, "../testdata/clients/pool.py", filepath.Join(dir, "pool.py"))
	if got := clienttest.StartProgram(c, dir, []string{"python3", "pool.py"}, "SYNCSH_CONNECT="+c.Connect()).ReadLine(); got != "ok" {
		t.Errorf("pool.py printed %q", got)
	}
}
