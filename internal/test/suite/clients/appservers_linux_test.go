package clients

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

var (
	appServersRun    = flag.String("appservers", ".", "run TestAppServers only with the servers that match this regexp")
	appServersClient = flag.String("appservers.client", "", "generate the client with this binary")
)

const (
	// appMinRequests is the minimum number of requests that each application server handles before
	// the test kills the cluster's leader, and again after that.
	appMinRequests = 12
	// appHangTimeout is how long a request or a shutdown may take before it counts as hanging. It
	// is several times the timeout of the application's syncsh client.
	appHangTimeout = 3 * time.Minute
	// appResignalDelay is how long the test waits for a server to shut down before it sends SIGTERM
	// to the server's workers again.
	appResignalDelay = 20 * time.Second

	// These are the command lines of the application servers. Each server has two worker processes,
	// and replaces a worker after five requests.
	gunicorn = "gunicorn --bind ADDR --workers 2 --max-requests 5 --timeout 600 --graceful-timeout 600 "
	uwsgi    = "uwsgi --plugin python3 --http-socket ADDR --master --processes 2 --enable-threads --max-requests 5 " +
		"--min-worker-lifetime 1 --worker-reload-mercy 600 --reload-mercy 600 --die-on-term --need-app --module app " +
		"--hook-accepting print:" + uwsgiAccepting
	// uwsgiAccepting is the line that a uWSGI worker logs once it has installed its signal handlers.
	uwsgiAccepting = "Accepting"
	// Run Celery with /usr/bin/python3, because Debian installs its packages for that interpreter,
	// which may not be the first on PATH.
	celery = "/usr/bin/python3 -m celery --app tasks worker --include app --pool prefork --concurrency 2 --max-tasks-per-child 5 " +
		"--without-gossip --without-mingle --without-heartbeat"
)

// appSetup describes one configuration of an application server.
type appSetup struct {
	name string
	// The field commands holds the command lines that start the server. In them, ADDR is replaced
	// by the server's address, and PORT by the port of Celery's message broker.
	commands []string
	// The application simulates request timeouts by raising an exception in the middle of a syncsh
	// call. It can do that only in a main thread or a gevent greenlet. interruptsCalls is true if
	// this server handles requests in such a thread or greenlet, and the test then requires at
	// least one such interruption.
	interruptsCalls bool
}

// appServers lists the server configurations under which the test runs the application in
// testdata/appservers/app.py.
var appServers = []appSetup{
	{"sync", []string{gunicorn + "app"}, true},
	{"sync_preload", []string{gunicorn + "--preload app"}, true},
	{"gthread", []string{gunicorn + "--threads 4 app"}, false},
	{"gthread_preload", []string{gunicorn + "--threads 4 --preload app"}, false},
	{"gevent", []string{gunicorn + "-k gevent app"}, true},
	{"gevent_preload", []string{gunicorn + "-k gevent --preload app"}, true},
	{"gevent_patched_preload", []string{"env PATCH_FIRST=1 " + gunicorn + "-k gevent --preload app"}, true},
	{"uwsgi", []string{uwsgi}, true},
	{"celery", []string{"redis-server --bind 127.0.0.1 --port PORT", celery, "gunicorn --bind ADDR --workers 2 --timeout 600 tasks"}, true},
}

// uvicorn runs testdata/appservers/asgi.py. Gunicorn manages its workers, because Debian's uvicorn
// doesn't replace one that has exited.
var uvicorn = appSetup{"uvicorn", []string{gunicorn + "-k uvicorn.workers.UvicornWorker asgi"}, false}

// TestAppServers runs an application that uses the generated Python client under real application
// servers, such as Gunicorn. Meanwhile, the servers replace their worker processes, requests are
// interrupted, and the cluster's leader is killed.
//
// In each request, the application checks its mirrors (local copies of replicated state), its event
// subscription and its lock. The test checks that nothing hangs, and that each call that the
// application logged as acknowledged or submitted took effect exactly once. It runs for a fixed
// number of requests instead of a fixed time, so a busy host only makes it slower.
func TestAppServers(t *testing.T) {
	pattern := regexp.MustCompile(*appServersRun)
	setups := slices.DeleteFunc(slices.Clone(appServers), func(s appSetup) bool { return !pattern.MatchString(s.name) })
	if len(setups) == 0 && !pattern.MatchString(uvicorn.name) {
		t.Fatalf("no server matches %q", pattern)
	}
	if pattern.MatchString(uvicorn.name) {
		t.Run(uvicorn.name, runUvicorn)
	}
	if len(setups) > 0 {
		t.Run("http", func(t *testing.T) { runAppServers(t, setups, false) })
	}
	// Test HTTPS with the gevent_preload setup, in which gevent patches Python's ssl module after
	// the client has begun to use it.
	if i := slices.IndexFunc(setups, func(s appSetup) bool { return s.name == "gevent_preload" }); i >= 0 {
		t.Run("https", func(t *testing.T) { runAppServers(t, setups[i:i+1], true) })
	}
}

func runAppServers(t *testing.T, setups []appSetup, https bool) {
	c, dir := nodetest.NewCluster(t, 3), t.TempDir()
	cert, private := filepath.Join(dir, "cert.pem"), filepath.Join(dir, "private.pem")
	if https {
		c.Key = filepath.Join(c.Dir, "cluster.key")
		c.Syncsh("keygen", c.Key)
		nodetest.WriteCertificate(t, cert, private)
		for _, p := range c.Nodes {
			p.Args = append(p.Args, "--key-file", c.Key, "--cert", cert, "--cert-key", private)
		}
	}
	c.StartAll()
	c.Syncsh("status", "--wait", "60s", "--tolerates", "1", "-c", c.Connect())
	cluster := c.Dial(t.Context())
	defer cluster.Close()
	c.Syncsh("deploy", "testdata/appservers/books.lua", "lock", "-c", c.Connect())
	c.Syncsh("call", "lock", "try_acquire", "taken", "test", "86400", "-c", c.Connect())

	if err := os.CopyFS(dir, os.DirFS("testdata/appservers")); err != nil {
		t.Fatal(err)
	}
	nodetest.RunIn(t, dir, cmp.Or(*appServersClient, nodetest.Binary), "generate", "py", "books.lua", "lock", "-o", "syncsh.py")
	// This listener never accepts connections. The application uses it as a node that does not
	// respond.
	silentListener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silentListener.Close()
	victim := c.Node(c.AwaitHealthy(3).Leader)
	others := slices.DeleteFunc(strings.Split(c.Connect(), ","), func(addr string) bool { return addr == victim.Addr })
	env := []string{"NODES=" + victim.Addr + "," + strings.Join(others, ","), "SILENT=" + silentListener.Addr().String(), "SSL_CERT_FILE=" + cert}
	if https {
		login, _, _ := strings.Cut(c.Syncsh("user", "add", "app", "call", "as:ann", "-c", c.Connect()), "@")
		env = append(env, "LOGIN="+login+"@")
		checkLatePatch(t, dir, env)
	}

	var servers []*appServer
	for _, setup := range setups {
		if err := cluster.Create(t.Context(), setup.name, "books"); err != nil {
			t.Fatal(err)
		}
		servers = append(servers, startAppServer(t, dir, setup, env))
	}

	// Kill the leader once every application server has handled appMinRequests requests. Servers
	// that reach that number early keep getting requests until the others have reached it too.
	var warmedUp, done sync.WaitGroup
	var killed atomic.Bool
	for _, s := range servers {
		warmedUp.Add(1)
		done.Go(func() {
			s.sendRequests(func(served int64) bool { return served >= appMinRequests })
			warmedUp.Done()
			s.sendRequests(func(int64) bool { return killed.Load() })
			before, held := s.served.Load(), len(s.records("held"))
			s.sendRequests(func(served int64) bool { return served >= before+appMinRequests && len(s.records("held")) > held })
			s.stop()
		})
	}
	warmedUp.Wait()
	victim.Kill()
	killed.Store(true)
	done.Wait()

	for _, s := range servers {
		s.checkStoredCalls(s.readStored(cluster, s.name))
	}
}

// runUvicorn runs an application whose workers each create the same LocalNode. Whenever the worker
// that runs the node is replaced, another takes it over. No request may fail, and no call be lost.
func runUvicorn(t *testing.T) {
	c, dir := nodetest.NewCluster(t, 1), t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("testdata/appservers")); err != nil {
		t.Fatal(err)
	}
	clienttest.LinkPackages(t, dir)
	nodetest.RunIn(t, dir, nodetest.Binary, "generate", "py", "--runtime", "import", "books.lua", "-o", "objects.py")
	node := c.Nodes[0]
	s := startAppServer(t, dir, uvicorn, []string{"NODE=" + node.Addr, "DATA=" + node.Data, "PATH=" + filepath.Dir(nodetest.Binary) + ":" + os.Getenv("PATH")})
	const takeovers = 3
	s.sendRequests(func(int64) bool {
		return len(slices.Compact(slices.Sorted(slices.Values(s.records("node"))))) > takeovers
	})
	s.stop()
	if t.Failed() {
		return
	}

	c.Await("the end of the workers' node", func() bool { return !isListening(node.Addr) })
	c.StartAll()
	cluster := c.Dial(t.Context())
	defer cluster.Close()
	s.checkStoredCalls(s.readStored(cluster, "books"))
}

// readStored returns how often each id is stored in an object.
func (s *appServer) readStored(cluster *client.Client, object string) (stored map[string]int) {
	value, err := cluster.Get(s.t.Context(), object, "stored")
	if err != nil {
		s.t.Fatal(err)
	}
	if text, err := json.Marshal(value); err != nil || json.Unmarshal(text, &stored) != nil {
		s.fail("stored is %v", value)
	}
	return stored
}

// appServer is a running application server.
type appServer struct {
	appSetup
	t            *testing.T
	dir, addr    string
	processes    []*exec.Cmd
	sent, served atomic.Int64
	failed       atomic.Bool
}

func startAppServer(t *testing.T, dir string, setup appSetup, env []string) *appServer {
	addrs := wiretest.Addrs(t, 2)
	s := &appServer{appSetup: setup, t: t, dir: dir, addr: addrs[0]}
	log, err := os.Create(filepath.Join(dir, s.name+".log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	_, port, _ := net.SplitHostPort(addrs[1])
	for _, command := range s.commands {
		args := strings.Fields(strings.NewReplacer("ADDR", s.addr, "PORT", port).Replace(command))
		cmd := exec.Command(args[0], args[1:]...)
		cmd.Dir, cmd.Stdout, cmd.Stderr = dir, log, log
		cmd.Env = slices.Concat(os.Environ(), env, []string{"NAME=" + s.name, "BROKER=redis://" + addrs[1], "PYTHONPATH=" + dir})
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		if err := cmd.Start(); err != nil {
			t.Fatalf("%v; .ci/run lists the Debian packages", err)
		}
		t.Cleanup(func() {
			if cmd.ProcessState == nil {
				syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
				cmd.Wait()
			}
		})
		s.processes = append(s.processes, cmd)
	}
	return s
}

// fail fails the test with the given message and marks the server as failed, so that it gets no
// more requests. Only the first failure of each server is reported.
func (s *appServer) fail(format string, args ...any) {
	if !s.failed.Swap(true) {
		log, _ := os.ReadFile(filepath.Join(s.dir, s.name+".log"))
		s.t.Errorf("%s: %s\nits log ends with:\n%s", s.name, fmt.Sprintf(format, args...), nodetest.Tail(string(log), 20))
	}
}

// sendRequests sends requests to the server, three at a time. Before each request it calls
// shouldStop with the number of requests served so far, and stops if the result is true.
func (s *appServer) sendRequests(shouldStop func(served int64) bool) {
	deadline := time.Now().Add(3 * appHangTimeout)
	var senders sync.WaitGroup
	for range 3 {
		senders.Go(func() {
			for !s.failed.Load() && !shouldStop(s.served.Load()) {
				text, err := s.request()
				switch {
				case errors.Is(err, context.DeadlineExceeded):
					s.fail("a request hangs")
				case time.Now().After(deadline):
					s.fail("no progress, or the lock is never free: %d requests were served; the last error is %v", s.served.Load(), err)
				// Ignore connection errors: the server may still be starting, or may have dropped
				// the connection when it replaced a worker.
				case err != nil:
				case text != "ok":
					s.fail("%s", text)
				default:
					s.served.Add(1)
				}
				time.Sleep(200 * time.Millisecond) // leaves CPU time for the slower servers
			}
		})
	}
	senders.Wait()
}

func (s *appServer) request() (string, error) {
	web := http.Client{Timeout: appHangTimeout, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := web.Get(fmt.Sprintf("http://%s/r%d", s.addr, s.sent.Add(1)))
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return string(text), err
}

// stop shuts the server down gracefully. If the server has failed, stop leaves its remaining
// processes for the test's cleanup to kill.
func (s *appServer) stop() {
	s.awaitReplacedWorkers()
	for _, cmd := range slices.Backward(s.processes) {
		if s.failed.Load() {
			return
		}
		hang := time.AfterFunc(appHangTimeout, func() { syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) })
		repeat := time.AfterFunc(appResignalDelay, func() { s.signalRunningWorkers(cmd.Process.Pid) })
		cmd.Process.Signal(syscall.SIGTERM)
		cmd.Wait()
		repeat.Stop()
		if !hang.Stop() {
			s.fail("the shutdown hangs")
		}
	}
}

// awaitReplacedWorkers waits until uWSGI has replaced every worker process that has reached its
// request limit. A shutdown would kill a worker that is still exiting, and lose the syncsh calls
// that the worker has not finished sending. A worker that has just been forked still has the master's
// signal handlers, so it would ignore the shutdown, and signal the other worker a second time.
func (s *appServer) awaitReplacedWorkers() {
	for deadline := time.Now().Add(appHangTimeout); s.name == "uwsgi" && !s.failed.Load(); {
		time.Sleep(time.Second) // a worker logs its exit only after it has sent its last response
		log, _ := os.ReadFile(filepath.Join(s.dir, s.name+".log"))
		started := strings.Count(string(log), uwsgiAccepting+"\n")
		retired := strings.Count(string(log), "Seeya!")
		if started-retired >= 2 {
			return
		}
		if time.Now().After(deadline) {
			s.fail("a worker hangs as it exits or starts")
		}
	}
}

var workerBooted = regexp.MustCompile(`Booting worker with pid: (\d+)`)

// signalRunningWorkers sends SIGTERM to the Gunicorn workers in a process group that have not begun
// to exit. Gunicorn signals its workers only once, and a worker that has just been forked loses
// that signal, because it has not yet installed its own handlers.
func (s *appServer) signalRunningWorkers(pgid int) {
	log, _ := os.ReadFile(filepath.Join(s.dir, s.name+".log"))
	for _, m := range workerBooted.FindAllStringSubmatch(string(log), -1) {
		pid, _ := strconv.Atoi(m[1])
		exiting := strings.Contains(string(log), "Worker exiting (pid: "+m[1]+")")
		if of, err := syscall.Getpgid(pid); !exiting && err == nil && of == pgid {
			syscall.Kill(pid, syscall.SIGTERM)
		}
	}
}

// records returns the application's log records of one kind, such as "acknowledged". Each record is
// a line of the form "KIND SUBJECT", and only the subjects are returned.
func (s *appServer) records(kind string) (subjects []string) {
	text, _ := os.ReadFile(filepath.Join(s.dir, s.name+".records"))
	for line := range strings.Lines(string(text)) {
		if subject, ok := strings.CutPrefix(line, kind+" "); ok {
			subjects = append(subjects, strings.TrimSpace(subject))
		}
	}
	return subjects
}

// checkStoredCalls checks that no call was lost or executed twice. Each call stores a unique id in
// the cluster, and timesStored says how often each id was stored.
func (s *appServer) checkStoredCalls(timesStored map[string]int) {
	for id, n := range timesStored {
		if n != 1 {
			s.fail("%s is stored %d times", id, n)
		}
	}
	for _, kind := range []string{"acknowledged", "submitted"} {
		if lost := slices.DeleteFunc(s.records(kind), func(id string) bool { return timesStored[id] > 0 }); len(lost) > 0 {
			s.fail("%d %s calls are lost: %v", len(lost), kind, lost)
		}
	}
	workers, interrupted := len(slices.Compact(slices.Sorted(slices.Values(s.records("worker"))))), len(s.records("interrupted"))
	if workers <= 2 || (s.interruptsCalls && interrupted == 0) {
		s.fail("the faults did not happen: %d workers, %d interruptions", workers, interrupted)
	}
	s.t.Logf("%s: %d requests, %d calls, %d workers, %d interruptions", s.name, s.served.Load(), len(timesStored), workers, interrupted)
}

// checkLatePatch forces a race that gunicorn leaves to chance: gevent patches a forked worker while
// one of its mirrors is connecting.
func checkLatePatch(t *testing.T, dir string, env []string) {
	cmd := exec.Command("/usr/bin/python3", "latepatch.py")
	cmd.Dir, cmd.Env = dir, slices.Concat(os.Environ(), env)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("latepatch.py: %v\n%s", err, out)
	}
}
