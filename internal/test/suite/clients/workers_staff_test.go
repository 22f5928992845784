//go:build unix

package clients

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

const (
	staffTTL     = 6 * time.Second // of a reservation
	staffTimeout = 2 * time.Second // of a worker's calls
)

// A workerStaff has the columns of TestWorkerPromises: a worker of each kind, with a queue of its
// own. Its methods act on all of them. A worker that fails a check is left out of the later ones.
type workerStaff struct {
	*nodetest.Cluster
	admin    *client.Client
	programs string // their directory
	workers  []*staffWorker
	row      string // the promise that is being checked
}

type staffWorker struct {
	way         string
	concurrency int
	queue       string
	terminate   func()

	mu      sync.Mutex
	printed []byte
	exited  bool
	err     error
}

func (w *staffWorker) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.printed = append(w.printed, b...)
	return len(b), nil
}

// output returns what the worker has printed, with a newline before each line.
func (w *staffWorker) output() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return "\n" + string(w.printed)
}

func (w *staffWorker) exit(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.exited = true
	w.err = err
}

func (w *staffWorker) outcome() (exited bool, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.exited, w.err
}

// prelude defines the worker's queue q, its concurrency, and how many waits it has when it is idle.
func (w *staffWorker) prelude() string {
	waits := 1
	if w.way == "for" || w.way == "async_for" || w.way == "lua" { // the program starts that many loops
		waits = w.concurrency
	}
	return fmt.Sprintf("local q, concurrency, waits = %s, %d, %d\n", w.queue, w.concurrency, waits)
}

func newWorkerStaff(t *testing.T, programs string) *workerStaff {
	s := &workerStaff{Cluster: nodetest.NewCluster(t, 1), programs: programs}
	for _, way := range []string{"run", "arun", "for", "async_for", "typescript", "go", "lua"} {
		for _, concurrency := range []int{1, 5} {
			s.workers = append(s.workers, &staffWorker{way: way, concurrency: concurrency, queue: fmt.Sprint(way, "_", concurrency)})
		}
	}
	s.startNode()
	s.Syncsh("deploy", "queue", "-c", s.Connect())
	s.admin = s.Dial(t.Context())
	t.Cleanup(func() { s.admin.Close() })
	s.createQueues()
	return s
}

func (s *workerStaff) check(err error) {
	s.T.Helper()
	if err != nil {
		s.T.Fatalf("%s: %v", s.row, err)
	}
}

func (s *workerStaff) startNode() {
	s.StartAll()
	s.Syncsh("status", "--wait", "60s", "-c", s.Connect())
}

func (s *workerStaff) createQueues() {
	for _, w := range s.workers {
		s.check(s.admin.Create(s.T.Context(), w.queue, "queue"))
	}
}

func (s *workerStaff) touch(name string) {
	s.check(os.WriteFile(filepath.Join(s.Dir, name), nil, 0o600))
}

// lua runs a chunk for each worker, after its prelude.
func (s *workerStaff) lua(source string) {
	s.T.Helper()
	for _, w := range s.workers {
		_, err := s.admin.ExecLua(s.T.Context(), w.prelude()+source)
		s.check(err)
	}
}

// await waits until a condition holds for each worker.
func (s *workerStaff) await(description string, holds func(*staffWorker) bool) {
	s.T.Helper()
	deadline := time.Now().Add(wiretest.Patience)
	s.workers = slices.DeleteFunc(s.workers, func(w *staffWorker) bool {
		for {
			exited, err := w.outcome()
			if holds(w) {
				return false
			}
			if exited || time.Now().After(deadline) {
				s.T.Errorf("%s: %s: waited in vain for %s (exited: %v, error: %v). It printed:%s", s.row, w.queue, description, exited, err, w.output())
				return true
			}
			time.Sleep(20 * time.Millisecond)
		}
	})
}

func (s *workerStaff) awaitLua(condition string) {
	s.await(condition, func(w *staffWorker) bool {
		values, err := s.admin.ExecLuaReadOnly(s.T.Context(), w.prelude()+"return "+condition)
		s.check(err)
		return values[0] == true
	})
}

func (s *workerStaff) awaitOutput(text string) {
	s.await(strconv.Quote(text), func(w *staffWorker) bool { return strings.Contains(w.output(), text) })
}

func (s *workerStaff) forbidOutput(text string) {
	for _, w := range s.workers {
		if output := w.output(); strings.Contains(output, text) {
			s.T.Errorf("%s: %s must not print %q. It printed:%s", s.row, w.queue, text, output)
		}
	}
}

func (s *workerStaff) forgetOutput() {
	for _, w := range s.workers {
		w.mu.Lock()
		w.printed = nil
		w.mu.Unlock()
	}
}

func (s *workerStaff) awaitExit() {
	s.await("a clean exit", func(w *staffWorker) bool {
		exited, err := w.outcome()
		return exited && err == nil
	})
}

// terminate sends SIGTERM or its equivalent, and waits until it has arrived.
func (s *workerStaff) terminate() {
	for _, w := range s.workers {
		w.terminate()
	}
	s.awaitOutput("stopping")
}

// startWorkers launches the workers, and waits until they are idle.
func (s *workerStaff) startWorkers() {
	s.launchWorkers()
	s.awaitLua("(q.idle_count or 0) >= waits")
	s.forgetOutput() // on a busy machine, a first call may have timed out
}

func (s *workerStaff) launchWorkers() {
	for _, w := range s.workers {
		s.launchWorker(w)
	}
}

func (s *workerStaff) launchWorker(w *staffWorker) {
	program := filepath.Join(s.programs, "promises")
	switch w.way {
	case "go":
		s.launchGo(w)
	case "typescript":
		s.launchProcess(w, "node", program+".js")
	case "lua":
		s.launchLua(w, program+".lua")
	default:
		s.launchProcess(w, "python3", program+".py", w.way)
	}
}

func (s *workerStaff) workerCommand(w *staffWorker, name string, args ...string) *exec.Cmd {
	args = append(args, w.queue, fmt.Sprint(w.concurrency), fmt.Sprint(staffTTL.Seconds()), fmt.Sprint(staffTimeout.Seconds()))
	cmd := exec.CommandContext(s.T.Context(), name, args...)
	cmd.Dir = s.Dir
	cmd.Env = append(os.Environ(), "SYNCSH_CONNECT="+s.Connect(), "SYNCSH_TIMEOUT="+staffTimeout.String())
	cmd.Stdout = w
	cmd.Stderr = w
	return cmd
}

// launchLua starts the script again whenever it has found no cluster, as a service manager would.
func (s *workerStaff) launchLua(w *staffWorker, script string) {
	const exitUnavailable = 3
	w.terminate = func() { s.touch("stop") }
	s.supervise(w, func() error {
		for {
			cmd := s.workerCommand(w, nodetest.Binary, "run", script)
			err := cmd.Run()
			if cmd.ProcessState.ExitCode() != exitUnavailable {
				return err
			}
			fmt.Fprintln(w, "error no_leader")
			time.Sleep(time.Second)
		}
	})
}

func (s *workerStaff) launchProcess(w *staffWorker, name string, args ...string) {
	cmd := s.workerCommand(w, name, args...)
	s.check(cmd.Start())
	w.terminate = func() { terminateThroughOtherThread(cmd.Process.Pid) }
	s.supervise(w, cmd.Wait)
}

// supervise notes the result of run, which must return when the test ends.
func (s *workerStaff) supervise(w *staffWorker, run func() error) {
	var running sync.WaitGroup
	running.Go(func() { w.exit(run()) })
	s.T.Cleanup(running.Wait)
}

// terminateThroughOtherThread sends SIGTERM to a process. Any of its threads may get that, and
// Linux prefers the one whose id is given.
func terminateThroughOtherThread(pid int) {
	threads, _ := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	for _, thread := range threads {
		id, err := strconv.Atoi(thread.Name())
		if err == nil && id != pid && syscall.Kill(id, syscall.SIGTERM) == nil {
			return
		}
	}
	syscall.Kill(pid, syscall.SIGTERM)
}

func (s *workerStaff) launchGo(w *staffWorker) {
	ctx := s.T.Context()
	stop := make(chan struct{})
	w.terminate = func() {
		close(stop)
		fmt.Fprintln(w, "stopping")
	}
	consume := func() error {
		warn := func(text string) { fmt.Fprintln(w, text) }
		c, err := client.Dial(ctx, client.Config{Addrs: []string{s.Connect()}, Timeout: staffTimeout, OnWarning: warn})
		if err != nil {
			return err
		}
		defer c.Close()
		options := client.ConsumeOptions{TTL: staffTTL, Delay: 10 * time.Millisecond, Concurrency: w.concurrency, Stop: stop}
		return c.Consume(ctx, w.queue, options, func(ctx context.Context, job client.Job) error { return s.work(ctx, w, job) })
	}
	s.supervise(w, func() error {
		for {
			err := consume()
			if err == nil || ctx.Err() != nil {
				return err
			}
			fmt.Fprintln(w, "error", client.CodeOf(err))
			time.Sleep(200 * time.Millisecond)
		}
	})
}

// work runs a job of the Go worker.
func (s *workerStaff) work(ctx context.Context, out io.Writer, job client.Job) error {
	fmt.Fprintln(out, "began", job.Value, job.Tries)
	if job.Key != "" {
		fmt.Fprintln(out, "key", job.Key)
	}
	switch kind := job.Value.(string); {
	case job.Tries > 1 && kind != "poison":
	case kind == "raise" || kind == "poison":
		return errors.New("out of paper")
	case kind == "timeout":
		return context.DeadlineExceeded
	case kind == "cancelled":
		return context.Canceled
	case kind == "postpone":
		return client.RetryAfter(time.Hour, nil)
	case kind == "lose":
		<-ctx.Done()
	case strings.HasPrefix(kind, "hold"):
		for s.T.Context().Err() == nil {
			if _, err := os.Stat(filepath.Join(s.Dir, kind)); err == nil {
				break
			}
			time.Sleep(100 * time.Millisecond)
		}
	}
	fmt.Fprintln(out, "ended", job.Value, job.Tries)
	return nil
}
