package large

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
	"github.com/syncsh/syncsh/internal/wire/wiretest"
	"github.com/syncsh/syncsh/persist"
)

var largeRecords = flag.Int("records", largeFullSize, "the number of records in TestLarge; the memory and the large values are in proportion")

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
	*nodetest.Cluster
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
// cause an election. In the end, it restores a second between two backups.
func TestLarge(t *testing.T) {
	r := startLargeRun(t, largeMemoryMiB**largeRecords/largeFullSize)
	r.records = *largeRecords
	r.files, r.fileBytes = largeFiles*r.records/largeFullSize, largeFileBytes
	leader := r.leader()
	r.step("insert the records", leader, r.insert)
	for range r.files {
		nodetest.NoError(t, r.put(r.admin))
	}
	r.snapshot(r.Nodes...) // so that no other is in progress during the measured one
	nodetest.NoError(t, r.credit(r.admin))
	snapshotCPU := r.step("snapshot", leader, func() { r.snapshot(leader) }).cpu
	s := r.AwaitHealthy(3)
	fmt.Printf("the state has %d MiB of a quota of %d, and a snapshot %d\n", s.State.Bytes>>20, s.State.Quota>>20, s.Nodes[0].SnapshotBytes>>20)

	stopWriting := r.writeSteadily()
	defer stopWriting()
	cycleCPU := r.step("write until the next snapshot", leader, func() { r.awaitSnapshots(leader, snapshotsWritten(leader)+1) }).cpu
	fmt.Printf("snapshots take %.0f %% of the leader's CPU\n", 100*snapshotCPU.Seconds()/cycleCPU.Seconds())
	for _, p := range r.Nodes {
		r.step("restart "+p.Name, p, func() { r.restart(p) })
	}
	leader = r.leader()
	replaced := r.Nodes[slices.IndexFunc(r.Nodes, func(p *nodetest.Member) bool { return p != leader })]
	r.Await("the leader to begin a snapshot", func() bool { return partialSnapshotBytes(leader) > 0 })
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
	c := nodetest.NewCluster(t, 3)
	c.Key = filepath.Join(c.Dir, "cluster.key")
	c.Syncsh("keygen", c.Key)
	limited := nodetest.LimitedBinary(t, memoryMiB)
	backups := filepath.Join(c.Dir, "backups")
	for _, p := range c.Nodes {
		p.Binary = limited
		p.Args = append(p.Args, "--key-file", c.Key, "--history", "7d", "--backup-to", backups)
	}
	c.StartAll()
	r := &largeRun{Cluster: c, backups: backups}
	r.term = c.AwaitHealthy(3).Term
	r.admin = c.Dial(t.Context())
	t.Cleanup(func() { r.admin.Close() })
	_, _, err := r.admin.Deploy(t.Context(), []client.Script{{Name: "accounts.lua", Source: nodetest.AccountsScript}, {Name: "files.lua", Source: filesScript}})
	nodetest.NoError(t, err)
	return r
}

func (r *largeRun) leader() *nodetest.Member { return r.Node(r.AwaitHealthy(3).Leader) }

// A stepCost is one node's CPU time during a step, and the slowest call.
type stepCost struct{ cpu, longest time.Duration }

// step runs f, and prints its cost on a node.
func (r *largeRun) step(name string, p *nodetest.Member, f func()) stepCost {
	began := time.Now()
	before := p.CPUTime(r.T)
	pid := p.Pid()
	f()
	took := time.Since(began)
	cpu := p.CPUTime(r.T)
	if p.Pid() == pid {
		cpu -= before
	}
	if term := r.AwaitHealthy(3).Term; term != r.term {
		r.T.Errorf("%s: the term is %d, want %d", name, term, r.term)
		r.term = term
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	fmt.Printf("%-30s %6.1f s; on %s %6.1f s of CPU and a peak of %d MiB; slowest call %.2f s\n",
		name, took.Seconds(), p.Name, cpu.Seconds(), p.PeakMiB(r.T), r.longest.Seconds())
	cost := stepCost{cpu, r.longest}
	r.longest = 0
	return cost
}

func (r *largeRun) call(cl *client.Client, object, method string, args ...any) error {
	began := time.Now()
	_, err := cl.Call(r.T.Context(), object, method, args...)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.longest = max(r.longest, time.Since(began))
	return err
}

func (r *largeRun) insert() {
	const batch = 2000
	for from := 1; from <= r.records; from += batch {
		nodetest.NoError(r.T, r.call(r.admin, "accounts", "add", from, min(from+batch-1, r.records)))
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
	ctx, cancel := context.WithCancel(r.T.Context())
	var wg sync.WaitGroup
	cl := nodetest.Dial(ctx, r.T, client.Config{Addrs: strings.Split(r.Connect(), ","), KeyFile: r.Key})
	for period, write := range map[time.Duration]func(*client.Client) error{largeFilePeriod: r.put, largeCreditPeriod: r.credit} {
		ticks := time.Tick(period)
		for range callers {
			wg.Go(func() {
				for ctx.Err() == nil {
					<-ticks
					if err := write(cl); err != nil {
						r.T.Errorf("a call has failed at %v: %v", time.Now(), err)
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
func (r *largeRun) snapshot(nodes ...*nodetest.Member) {
	var wg sync.WaitGroup
	for _, p := range nodes {
		wg.Go(func() {
			if out, err := r.Command("snapshot", "-c", p.Addr).CombinedOutput(); err != nil {
				r.T.Errorf("the snapshot of %s: %v\n%s", p.Name, err, out)
			}
		})
	}
	wg.Wait()
}

func snapshotsWritten(p *nodetest.Member) int { return strings.Count(p.Log(), "snapshot written") }

func snapshotsInstalled(p *nodetest.Member) int {
	return strings.Count(p.Log(), "installed the leader's snapshot")
}

func (r *largeRun) awaitSnapshots(p *nodetest.Member, count int) {
	r.Await("a snapshot on "+p.Name, func() bool { return snapshotsWritten(p) >= count })
}

// partialSnapshotBytes returns the size of the snapshots that a node is writing or receiving.
func partialSnapshotBytes(p *nodetest.Member) (bytes int64) {
	files, _ := filepath.Glob(filepath.Join(p.Data, "snapshot-*.tmp"))
	for _, file := range files {
		if info, err := os.Stat(file); err == nil {
			bytes += info.Size()
		}
	}
	return bytes
}

// awaitTolerance waits as docs/OPERATIONS.md advises after a restart.
func (r *largeRun) awaitTolerance() {
	r.Syncsh("status", "--wait", wiretest.Patience.String(), "--tolerates", "1", "-c", r.Connect())
}

func (r *largeRun) restart(p *nodetest.Member) {
	if p == r.leader() {
		r.term++
	}
	if code := p.Stop(r.T); code != 0 {
		r.T.Errorf("%s has exited with %d", p.Name, code)
	}
	p.MustStart(r.T)
	r.awaitTolerance()
}

// replace starts a follower without its data, while the leader is writing a snapshot. It pauses
// the transfer until that snapshot is finished, as a slower link would.
func (r *largeRun) replace(p, leader *nodetest.Member) {
	p.Kill()
	nodetest.NoError(r.T, os.Rename(p.Data, p.Data+"-lost"))
	p.MustStart(r.T)
	r.Await("a transfer to "+p.Name, func() bool { return partialSnapshotBytes(p) > 0 })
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
func (r *largeRun) backUp(p *nodetest.Member) uint64 {
	var taken largeState
	nodetest.NoError(r.T, json.Unmarshal([]byte(r.Syncsh("backup", r.backups+"/", "--json", "-c", p.Addr)), &taken))
	_, err := persist.CheckSnapshotFile(taken.File, nil)
	nodetest.NoError(r.T, err)
	return taken.Index
}

// runLimited runs a command with a node's limit on memory, prints what it has taken, and returns its output.
func (r *largeRun) runLimited(p *nodetest.Member, args ...string) []byte {
	cmd := r.Command(args...)
	cmd.Path = p.Binary
	var stderr strings.Builder
	cmd.Stderr = &stderr
	began := time.Now()
	out, err := cmd.Output()
	if err != nil {
		r.T.Fatalf("%s: %v\n%s%s", args[0], err, out, &stderr)
	}
	used := cmd.ProcessState
	fmt.Printf("the command %s takes %.1f s, %.1f s of CPU and a peak of %d MiB\n", args[0], time.Since(began).Seconds(),
		(used.UserTime() + used.SystemTime()).Seconds(), used.SysUsage().(*syscall.Rusage).Maxrss>>10)
	return out
}

// restore kills the nodes, and restores a time between the backups at two indexes. The result must be the
// state that a node's own history has for that time.
func (r *largeRun) restore(p *nodetest.Member, at time.Time, first, second uint64) {
	for _, node := range r.Nodes {
		node.Kill()
	}
	when := at.Format(time.RFC3339)
	var got, want largeState
	nodetest.NoError(r.T, json.Unmarshal(r.runLimited(p, "restore", r.backups, "--at", when, "--data", filepath.Join(r.Dir, "restored"), "--name", "n1", "--json"), &got))
	nodetest.NoError(r.T, json.Unmarshal(r.runLimited(p, "at", when, "--data", p.Data, "--json"), &want))
	if got != want || got.Index <= first || got.Index >= second {
		r.T.Errorf("the restore gives %+v, want %+v, between the indexes %d and %d", got, want, first, second)
	}
}

// undo credits an account by mistake, and takes that back. The final sum shows whether it worked.
func (r *largeRun) undo(p *nodetest.Member) {
	call, err := client.EncodeCall("accounts", "credit", 0, 0, r.records)
	nodetest.NoError(r.T, err)
	mistake, err := r.admin.Exec(r.T.Context(), client.OpPropose, client.Linearizable, call)
	nodetest.NoError(r.T, err)
	r.runLimited(p, "undo", fmt.Sprint(mistake.Index), "--data", p.Data, "-c", r.Connect())
}

func (r *largeRun) verify(replaced *nodetest.Member) {
	expect := func(object, method string, want int64) {
		got, err := r.admin.Query(r.T.Context(), object, method)
		if err != nil || !slices.Equal(got, []any{want}) {
			r.T.Errorf("%s:%s returns %v, %v; want %d", object, method, got, err, want)
		}
	}
	expect("accounts", "sum", 5000*int64(r.records)+r.credits.Load())
	expect("files", "count", r.puts.Load())
	if term := r.AwaitEqual(3).Term; term != r.term {
		r.T.Errorf("the final term is %d, want %d", term, r.term)
	}
	for _, p := range r.Nodes {
		want := 0
		if p == replaced {
			want = 1
		}
		if got := snapshotsInstalled(p); got != want {
			r.T.Errorf("%s has needed %d transfers, want %d", p.Name, got, want)
		}
		if strings.Contains(p.Log(), "memory_low") {
			r.T.Errorf("%s has run low on memory", p.Name)
		}
	}
	fmt.Printf("%d small and %d large calls\n", r.credits.Load(), r.puts.Load())
}
