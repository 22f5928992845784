package e2e

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"flag"
	"fmt"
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
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/persist"
)

var largeRecords = flag.Int("large", 0, "run TestLarge, with so many records; the memory and the large values are in proportion")

// These are the sizes of TestLarge at largeFullSize records.
const (
	largeFullSize  = 10_000_000
	largeMemoryMiB = 8192
	largeFiles     = 1600
	largeFileBytes = 128 << 10
	// Files are written at 4 MiB/s, beside 100 small calls a second.
	largeFilePeriod   = time.Second / 32
	largeCreditPeriod = time.Second / 100
)

const filesScript = `local F = object "files"
function F:init() self.data, self.puts = {}, 0 end
function F.replicated:put(key, value) self.data[key] = value self.puts = self.puts + 1 end
function F.query:count() return self.puts end`

// A largeRun is the cluster of TestLarge or TestLargeSpilled, and what its clients have done.
type largeRun struct {
	*cluster
	admin     *client.Client
	records   int
	files     int
	fileBytes int
	backups   string // the nodes' backup destination
	term      uint64 // after the last election that the test has caused

	credits, puts atomic.Int64 // calls made

	mu      sync.Mutex
	longest time.Duration // the slowest call of the current step
}

// TestLarge operates a busy cluster with gigabytes of data, and prints what each step takes. No call may
// be lost or refused, only the replaced member may need a transfer, and only a leader's stop may
// cause an election. In the end, it restores a second between two backups. Run it with make large.
func TestLarge(t *testing.T) {
	if *largeRecords == 0 {
		t.Skip("a long run: give -large")
	}
	r := startLargeRun(t, largeMemoryMiB**largeRecords/largeFullSize)
	r.records = *largeRecords
	r.files, r.fileBytes = largeFiles*r.records/largeFullSize, largeFileBytes
	leader := r.leader()
	r.step("insert the records", leader, r.insert)
	for range r.files {
		noError(t, r.put(r.admin))
	}
	r.snapshot(r.nodes...) // so that no other is in progress during the measured one
	noError(t, r.credit(r.admin))
	snapshotCPU := r.step("snapshot", leader, func() { r.snapshot(leader) }).cpu
	s := r.awaitHealthy(3)
	fmt.Printf("the state has %d MiB of a quota of %d, and a snapshot %d\n", s.State.Bytes>>20, s.State.Quota>>20, s.Nodes[0].SnapshotBytes>>20)

	stopWriting := r.writeSteadily()
	defer stopWriting()
	cycleCPU := r.step("write until the next snapshot", leader, func() { r.awaitSnapshots(leader, snapshotsWritten(leader)+1) }).cpu
	fmt.Printf("snapshots take %.0f %% of the leader's CPU\n", 100*snapshotCPU.Seconds()/cycleCPU.Seconds())
	for _, p := range r.nodes {
		r.step("restart "+p.Name, p, func() { r.restart(p) })
	}
	leader = r.leader()
	replaced := r.nodes[slices.IndexFunc(r.nodes, func(p *process) bool { return p != leader })]
	r.await("the leader to begin a snapshot", func() bool { return partialSnapshotBytes(leader) > 0 })
	r.step("replace "+replaced.Name, replaced, func() { r.replace(replaced, leader) })
	var first, second uint64
	r.step("back up", leader, func() { first = r.backUp(leader) })
	time.Sleep(3 * time.Second)
	between := time.Now().Add(-time.Second).Truncate(time.Second)
	r.step("undo a call", leader, func() { r.undo(leader) })
	r.step("back up again", leader, func() { second = r.backUp(leader) })
	stopWriting()
	r.verify(replaced)
	r.restore(leader, between, first, second)
}

func startLargeRun(t *testing.T, memoryMiB int) *largeRun {
	c := newCluster(t, 3)
	c.key = filepath.Join(c.dir, "cluster.key")
	c.syncsh("keygen", c.key)
	limited := limitedBinary(t, memoryMiB)
	backups := filepath.Join(c.dir, "backups")
	for _, p := range c.nodes {
		p.Binary = limited
		p.Args = append(p.Args, "--key-file", c.key, "--history", "7d", "--backup-to", backups)
	}
	c.startAll()
	r := &largeRun{cluster: c, backups: backups}
	r.term = c.awaitHealthy(3).Term
	r.admin = c.dial(t.Context())
	t.Cleanup(func() { r.admin.Close() })
	_, _, err := r.admin.Deploy(t.Context(), []client.Script{{Name: "accounts.lua", Source: accounts}, {Name: "files.lua", Source: filesScript}})
	noError(t, err)
	return r
}

func (r *largeRun) leader() *process { return r.node(r.awaitHealthy(3).Leader) }

// A stepCost is one node's CPU time during a step, and the slowest call.
type stepCost struct{ cpu, longest time.Duration }

// step runs f, and prints its cost on a node.
func (r *largeRun) step(name string, p *process, f func()) stepCost {
	began := time.Now()
	before := p.cpuTime(r.t)
	pid := p.Pid()
	f()
	took := time.Since(began)
	cpu := p.cpuTime(r.t)
	if p.Pid() == pid {
		cpu -= before
	}
	if term := r.awaitHealthy(3).Term; term != r.term {
		r.t.Errorf("%s: the term is %d, want %d", name, term, r.term)
		r.term = term
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	fmt.Printf("%-30s %6.1f s; on %s %6.1f s of CPU and a peak of %d MiB; slowest call %.2f s\n",
		name, took.Seconds(), p.Name, cpu.Seconds(), p.peakMiB(r.t), r.longest.Seconds())
	cost := stepCost{cpu, r.longest}
	r.longest = 0
	return cost
}

func (r *largeRun) call(cl *client.Client, object, method string, args ...any) error {
	began := time.Now()
	_, err := cl.Call(r.t.Context(), object, method, args...)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.longest = max(r.longest, time.Since(began))
	return err
}

func (r *largeRun) insert() {
	const batch = 2000
	for from := 1; from <= r.records; from += batch {
		noError(r.t, r.call(r.admin, "accounts", "add", from, min(from+batch-1, r.records)))
	}
}

// credit adds a cent to an account. Each call picks another.
func (r *largeRun) credit(cl *client.Client) error {
	number := r.credits.Add(1)
	return r.call(cl, "accounts", "credit", number, number, r.records)
}

// put overwrites the oldest file with bytes that don't compress.
func (r *largeRun) put(cl *client.Client) error {
	value := make([]byte, r.fileBytes)
	rand.Read(value)
	return r.call(cl, "files", "put", r.puts.Add(1)%int64(r.files), string(value))
}

// writeSteadily makes small and large calls with the default timeout, until the returned function is called.
func (r *largeRun) writeSteadily() (stop func()) {
	const callers = 4
	ctx, cancel := context.WithCancel(r.t.Context())
	var wg sync.WaitGroup
	cl := nodetest.Dial(ctx, r.t, client.Config{Addrs: strings.Split(r.connect(), ","), KeyFile: r.key})
	for period, write := range map[time.Duration]func(*client.Client) error{largeFilePeriod: r.put, largeCreditPeriod: r.credit} {
		ticks := time.Tick(period)
		for range callers {
			wg.Go(func() {
				for ctx.Err() == nil {
					<-ticks
					if err := write(cl); err != nil {
						r.t.Errorf("a call has failed at %v: %v", time.Now(), err)
						return
					}
				}
			})
		}
	}
	return sync.OnceFunc(func() {
		cancel()
		wg.Wait()
		cl.Close()
	})
}

// snapshot has the nodes write a snapshot each, side by side.
func (r *largeRun) snapshot(nodes ...*process) {
	var wg sync.WaitGroup
	for _, p := range nodes {
		wg.Go(func() {
			if out, err := r.command("snapshot", "-c", p.addr).CombinedOutput(); err != nil {
				r.t.Errorf("the snapshot of %s: %v\n%s", p.Name, err, out)
			}
		})
	}
	wg.Wait()
}

func snapshotsWritten(p *process) int { return strings.Count(p.Log(), "snapshot written") }

func snapshotsInstalled(p *process) int {
	return strings.Count(p.Log(), "installed the leader's snapshot")
}

func (r *largeRun) awaitSnapshots(p *process, count int) {
	r.await("a snapshot on "+p.Name, func() bool { return snapshotsWritten(p) >= count })
}

// partialSnapshotBytes returns the size of the snapshots that a node is writing or receiving.
func partialSnapshotBytes(p *process) (bytes int64) {
	files, _ := filepath.Glob(filepath.Join(p.data, "snapshot-*.tmp"))
	for _, file := range files {
		if info, err := os.Stat(file); err == nil {
			bytes += info.Size()
		}
	}
	return bytes
}

// awaitTolerance waits as docs/OPERATIONS.md advises after a restart.
func (r *largeRun) awaitTolerance() {
	r.syncsh("status", "--wait", patience.String(), "--tolerates", "1", "-c", r.connect())
}

func (r *largeRun) restart(p *process) {
	if p == r.leader() {
		r.term++
	}
	if code := p.Stop(r.t); code != 0 {
		r.t.Errorf("%s has exited with %d", p.Name, code)
	}
	p.start(r.t)
	r.awaitTolerance()
}

// replace starts a follower without its data, while the leader is writing a snapshot. It pauses
// the transfer until that snapshot is finished, as a slower link would.
func (r *largeRun) replace(p, leader *process) {
	p.Kill()
	noError(r.t, os.Rename(p.data, p.data+"-lost"))
	p.start(r.t)
	r.await("a transfer to "+p.Name, func() bool { return partialSnapshotBytes(p) > 0 })
	p.Freeze()
	r.awaitSnapshots(leader, snapshotsWritten(leader)+1)
	p.Signal(syscall.SIGCONT)
	r.awaitTolerance()
}

// A largeState is what several commands print about a state, as JSON.
type largeState struct {
	File   string
	Index  uint64
	Digest string
}

// backUp adds a backup to the destination, and returns its index.
func (r *largeRun) backUp(p *process) uint64 {
	var taken largeState
	noError(r.t, json.Unmarshal([]byte(r.syncsh("backup", r.backups+"/", "--json", "-c", p.addr)), &taken))
	_, err := persist.CheckSnapshotFile(taken.File, nil)
	noError(r.t, err)
	return taken.Index
}

// runLimited runs a command with a node's limit on memory, prints what it has taken, and returns its output.
func (r *largeRun) runLimited(p *process, args ...string) []byte {
	cmd := r.command(args...)
	cmd.Path = p.Binary
	var stderr strings.Builder
	cmd.Stderr = &stderr
	began := time.Now()
	out, err := cmd.Output()
	if err != nil {
		r.t.Fatalf("%s: %v\n%s%s", args[0], err, out, &stderr)
	}
	used := cmd.ProcessState
	fmt.Printf("the command %s takes %.1f s, %.1f s of CPU and a peak of %d MiB\n", args[0], time.Since(began).Seconds(),
		(used.UserTime() + used.SystemTime()).Seconds(), used.SysUsage().(*syscall.Rusage).Maxrss>>10)
	return out
}

// restore kills the nodes, and restores a time between the backups at two indexes. The result must be the
// state that a node's own history has for that time.
func (r *largeRun) restore(p *process, at time.Time, first, second uint64) {
	for _, node := range r.nodes {
		node.Kill()
	}
	when := at.Format(time.RFC3339)
	var got, want largeState
	noError(r.t, json.Unmarshal(r.runLimited(p, "restore", r.backups, "--at", when, "--data", filepath.Join(r.dir, "restored"), "--name", "n1", "--json"), &got))
	noError(r.t, json.Unmarshal(r.runLimited(p, "at", when, "--data", p.data, "--json"), &want))
	if got != want || got.Index <= first || got.Index >= second {
		r.t.Errorf("the restore gives %+v, want %+v, between the indexes %d and %d", got, want, first, second)
	}
}

// undo credits an account by mistake, and takes that back. The final sum shows whether it worked.
func (r *largeRun) undo(p *process) {
	call, err := client.EncodeCall("accounts", "credit", 0, 0, r.records)
	noError(r.t, err)
	mistake, err := r.admin.Exec(r.t.Context(), client.OpPropose, client.Linearizable, call)
	noError(r.t, err)
	r.runLimited(p, "undo", fmt.Sprint(mistake.Index), "--data", p.data, "-c", r.connect())
}

func (r *largeRun) verify(replaced *process) {
	expect := func(object, method string, want int64) {
		got, err := r.admin.Query(r.t.Context(), object, method)
		if err != nil || !slices.Equal(got, []any{want}) {
			r.t.Errorf("%s:%s returns %v, %v; want %d", object, method, got, err, want)
		}
	}
	expect("accounts", "sum", 5000*int64(r.records)+r.credits.Load())
	expect("files", "count", r.puts.Load())
	if term := r.awaitEqual(3).Term; term != r.term {
		r.t.Errorf("the final term is %d, want %d", term, r.term)
	}
	for _, p := range r.nodes {
		want := 0
		if p == replaced {
			want = 1
		}
		if got := snapshotsInstalled(p); got != want {
			r.t.Errorf("%s has needed %d transfers, want %d", p.Name, got, want)
		}
		if strings.Contains(p.Log(), "memory_low") {
			r.t.Errorf("%s has run low on memory", p.Name)
		}
	}
	fmt.Printf("%d small and %d large calls\n", r.credits.Load(), r.puts.Load())
}
