package clients

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// scenario is one test of one client library. The test controls the client by sending commands to
// the program testdata/clients/driver.*.
type scenario struct {
	*clienttest.Program
	name        string // a unique name for this subtest's objects, keys and locks
	nodeAddr    string
	checkClient *client.Client
	http        bool
}

// longTimeout is a timeout, in seconds, that should never expire during a test.
const longTimeout = 120

// scenarios holds a test for each behaviour that every client library must have.
var scenarios = map[string]func(s *scenario){
	"round trip": func(s *scenario) {
		s.expect(`null`, "connect", s.nodeAddr+"/", longTimeout)
		s.expect(`null`, "create", s.name, "kv")
		s.expect(`"equal"`, "roundtrip", s.name, 1, 150)
	},
	"errors and instances": func(s *scenario) {
		s.expect(`null`, "connect", s.nodeAddr, longTimeout)
		s.expect(`null`, "create", s.name, "counter")
		s.expect(`5`, "call", s.name, "inc", 5)
		s.expect(`error bad_argument false`, "call", s.name, "inc", "x")
		s.expect(`error not_found false`, "create", s.name+"2", "nothing")
		s.expect(`null`, "drop", s.name)
		s.expect(`error not_found false`, "call", s.name, "inc")
	},
	"a lost response": func(s *scenario) {
		r := startRelay(s.T, s.nodeAddr)
		s.expect(`null`, "connect", r.addr(), longTimeout)
		s.expect(`null`, "create", s.name, "counter")
		r.dropNextInc.Store(true)
		s.expect(`1`, "call", s.name, "inc")
		s.expect(`2`, "call", s.name, "inc")
		if r.dropNextInc.Load() {
			s.T.Error("no response was lost")
		}
	},
	"the deadline with a frozen node": func(s *scenario) {
		// Try several times and pass if any attempt times out promptly. A faulty client overruns
		// the deadline every time, whereas a busy host delays it only sometimes.
		for range 8 {
			r := startRelay(s.T, s.nodeAddr)
			s.expect(`null`, "connect", r.addr(), 0.5)
			r.frozen.Store(true)
			began := time.Now()
			s.expect(`error (timeout|no_leader|overloaded) false`, "call", "counter", "inc")
			if time.Since(began) < 3*time.Second {
				return
			}
		}
		s.T.Error("every call with a deadline of 0.5 s took 3 s or more")
	},
	"a call leaves a frozen node": func(s *scenario) {
		r := startRelay(s.T, s.nodeAddr)
		s.expect(`null`, "connect", r.addr()+","+startRelay(s.T, s.nodeAddr).addr(), longTimeout)
		s.expect(`null`, "create", s.name, "counter")
		r.frozen.Store(true)
		s.expect(`1`, "call", s.name, "inc")
	},
	"a near node is preferred": func(s *scenario) {
		far, near := startRelay(s.T, s.nodeAddr), startRelay(s.T, s.nodeAddr)
		far.delay.Store(int64(400 * time.Millisecond))
		s.expect(`null`, "connect", far.addr()+","+near.addr(), longTimeout)
		s.expect(`null`, "create", s.name, "counter")
		for deadline := time.Now().Add(longTimeout * time.Second); near.incRequests.Load() == 0; {
			s.expect(`\d+`, "call", s.name, "inc")
			if time.Now().After(deadline) {
				s.T.Fatalf("all %d calls went to the distant node", far.incRequests.Load())
			}
		}
	},
	"a watch leaves a frozen node": func(s *scenario) {
		r := startRelay(s.T, s.nodeAddr)
		s.expect(`null`, "connect", r.addr()+","+startRelay(s.T, s.nodeAddr).addr(), longTimeout)
		s.expect(`null`, "watch", "kv", "data", s.name)
		s.expect(`null`, "next")
		r.frozen.Store(true)
		s.call("kv", "set", s.name, "new")
		s.expect(`"new"`, "next") // the relay never thaws
	},
	"behind default nginx": func(s *scenario) {
		// Only HTTP clients go through nginx. Clients of the native protocol connect directly to
		// the node.
		target := s.nodeAddr
		if s.http {
			target = "http://" + clienttest.StartNginx(s.T, fmt.Sprintf("server { listen 8080; location /syncsh/ { proxy_pass http://%s/; } }", s.nodeAddr)) + "/syncsh/"
		}
		s.expect(`null`, "connect", target, longTimeout)
		s.expect(`60`, "burst", 60, 40_000)
		key := s.name + "/../%2F?#"
		s.call("kv", "set", key, "red")
		s.expect(`null`, "watch", "kv", "data", key)
		s.expect(`"red"`, "next")
		if s.http {
			s.expect(`error bad_argument false`, "burst", 1, 1_100_000)
		}
	},
	"a lock is waited for and renewed": func(s *scenario) {
		s.call("lock", "try_acquire", s.name, "other", longTimeout)
		s.expect(`null`, "connect", s.nodeAddr, longTimeout)
		s.expect(`error locked false`, "hold", s.name, 3, 0, 0)
		s.expect(`error locked false`, "hold", s.name, 3, 0.1, 0)
		s.awaitLockState(nil, "held", s.name, "line")
		s.send("hold", s.name, 3, longTimeout, 3.5)
		s.awaitLockState(int64(2), "held", s.name, "last")
		s.call("lock", "release", s.name, "other")
		s.expectLine(`\d+`)
		s.expectLine(`null`)
		s.awaitLockState(nil, "held", s.name)
	},
	"a lost lock interrupts its holder": func(s *scenario) {
		r := startRelay(s.T, s.nodeAddr)
		s.expect(`null`, "connect", r.addr(), longTimeout)
		s.expect(`\d+`, "hold", s.name, 1, longTimeout, longTimeout)
		r.frozen.Store(true)
		s.expectLine(`interrupted`)
		s.expectLine(`error lock_lost null`)
	},
	"keyed jobs and ttls": func(s *scenario) {
		s.expect(`null`, "connect", s.nodeAddr, longTimeout)
		s.expect(`null`, "create", s.name, "queue")
		s.expect(`\["delayed","k","second"\]`, "postpone", s.name, 600)
		s.call("kv", "set", s.name, 1)
		s.expect(`(600|[45]\d\d)(\.\d+)?`, "expire", s.name, 600)
	},
	"a consumer waits, retries and renews": func(s *scenario) {
		s.expect(`null`, "connect", s.nodeAddr, longTimeout)
		s.expect(`null`, "create", s.name, "queue")
		s.send("consume", s.name, 3, 3, 3.5)
		for _, job := range []string{"bad", "slow"} {
			time.Sleep(200 * time.Millisecond)
			s.call(s.name, "put", job)
		}
		s.expectLine(`\["bad:1",("bad:2","slow:1"|"slow:1","bad:2")\]`)
		if size, err := s.checkClient.Query(s.T.Context(), s.name, "qsize"); fmt.Sprint(size) != "[0 0 0]" {
			s.T.Errorf("the queue has %v jobs (%v)", size, err)
		}
	},
}

func TestClientScenarios(t *testing.T) {
	c := nodetest.NewCluster(t, 1, "--durability", "async")
	c.StartAll()
	c.Syncsh("status", "--wait", "60s", "-c", c.Connect())
	c.Syncsh("deploy", "counter", "kv", "lock", "queue", "-c", c.Connect())
	member := c.Dial(t.Context())
	for language, prepare := range map[string]func(*nodetest.Cluster) (dir string, drivers [][]string){"go": goDriver, "scripts": scriptDrivers} {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			own := *c
			own.T = t
			dir, drivers := prepare(&own)
			var running sync.WaitGroup
			for name, run := range scenarios {
				// Run each subtest on its own goroutine instead of using t.Parallel. The subtests
				// spend most of their time waiting, and t.Parallel would run only one subtest per
				// CPU.
				for _, driver := range drivers {
					running.Go(func() {
						t.Run(fmt.Sprint(name, "/", filepath.Base(driver[0]), driver[min(2, len(driver)):]), func(t *testing.T) {
							own := own
							own.T = t
							unique := "x" + regexp.MustCompile(`\W`).ReplaceAllString(t.Name()[len("TestClientScenarios/"):], "")
							run(&scenario{clienttest.StartProgram(&own, dir, driver), unique, c.Connect(), member, language != "go"})
						})
					})
					// Stagger the subtests, so that their interpreters do not all start at once.
					time.Sleep(100 * time.Millisecond)
				}
			}
			running.Wait()
		})
	}
}

func goDriver(c *nodetest.Cluster) (string, [][]string) {
	dir := c.T.TempDir()
	driver, wrappers := filepath.Join(dir, "driver"), filepath.Join(dir, "syncsh.go")
	c.Syncsh("generate", "go", "--package", "main", "-o", wrappers, "-c", c.Connect())
	nodetest.CopyFile(c.T, "../testdata/clients/driver.go", driver+".go")
	// The driver imports this module's internal packages, so use a build overlay to make it and the
	// generated client appear to be inside the module.
	here, _ := filepath.Abs("testdata/driver")
	overlay, _ := json.Marshal(map[string]any{"Replace": map[string]string{filepath.Join(here, "a.go"): driver + ".go", filepath.Join(here, "b.go"): wrappers}})
	if err := os.WriteFile(driver+".json", overlay, 0o600); err != nil {
		c.T.Fatal(err)
	}
	if out, err := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-w", "-overlay", driver+".json", "-o", driver, here).CombinedOutput(); err != nil {
		c.T.Fatalf("go build: %v\n%s", err, out)
	}
	return dir, [][]string{{driver}}
}

func scriptDrivers(c *nodetest.Cluster) (string, [][]string) {
	clienttest.Require(c.T)
	dir, commands := clienttest.WriteClients(c, "driver")
	return dir, append(commands, []string{"python3", "driver.py", "asyncio"})
}

func (s *scenario) send(command ...any) {
	line, _ := json.Marshal(command)
	s.SendLine(string(line))
}

func (s *scenario) expectLine(pattern string) {
	s.T.Helper()
	if got := s.ReadLine(); !regexp.MustCompile(`^(` + pattern + `)$`).MatchString(got) {
		s.T.Fatalf("got %s, want %s", got, pattern)
	}
}

func (s *scenario) expect(pattern string, command ...any) {
	s.T.Helper()
	s.send(command...)
	s.expectLine(pattern)
}

func (s *scenario) call(object, method string, args ...any) {
	s.T.Helper()
	if _, err := s.checkClient.Call(s.T.Context(), object, method, args...); err != nil {
		s.T.Fatal(err)
	}
}

// awaitLockState waits until the state of the object "lock" has the wanted value at the given path.
// It fails the test on timeout.
func (s *scenario) awaitLockState(want any, path ...any) {
	s.T.Helper()
	var got any
	for deadline := time.Now().Add(wiretest.Patience); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		if got, _ = s.checkClient.Get(s.T.Context(), "lock", path...); got == want {
			return
		}
	}
	s.T.Fatalf("lock%v is %v, want %v", path, got, want)
}

// A Python client that the main thread created must also work in a forked child and in a signal
// handler.
func TestPythonForkAndSignals(t *testing.T) {
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("needs python3")
	}
	c := nodetest.NewCluster(t, 1, "--durability", "async")
	c.StartAll()
	c.Syncsh("status", "--wait", "60s", "-c", c.Connect())
	c.Syncsh("deploy", "counter", "-c", c.Connect())
	dir := t.TempDir()
	c.Syncsh("generate", "py", "-c", c.Connect(), "-o", filepath.Join(dir, "syncsh.py"))
	nodetest.CopyFile(t, "../testdata/clients/reentrant.py", filepath.Join(dir, "reentrant.py"))
	acknowledged := clienttest.StartProgram(c, dir, []string{"python3", "reentrant.py"}, "SYNCSH_CONNECT="+c.Connect()).ReadLine()
	if got := c.Syncsh("call", "counter", "get", "-c", c.Connect()); got != acknowledged {
		t.Errorf("%s calls were acknowledged, the counter is at %s", acknowledged, got)
	}
	if n, _ := strconv.Atoi(acknowledged); n < 100 {
		t.Errorf("only %d calls", n)
	}
}
