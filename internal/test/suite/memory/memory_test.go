//go:build linux

package memory

import (
	"cmp"
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

var (
	memoryPhases  = flag.String("phases", "", "run the phases of TestMemory that match this expression, instead of the tier's")
	memorySkipped = flag.String("skip-phases", "^$", "leave out the phases that match this expression")
	memoryTables  = flag.Int64("memory.tables", 5, "percent of TestMemory's state that are small tables; the rest is long strings")
)

const (
	memoryCap = 512 << 20
	// A node's memory budget is divided into parts called holders, each with its own limit. The
	// test tries to fill each holder with overloadFactor times its limit.
	overloadFactor = 10
	// To make a node fall behind, the test takes it offline and writes missedLogFactor times as
	// much data as the memory limit for the Raft log.
	missedLogFactor = 2
	rowBytes        = 100_000
	// A full state lacks spareRows, so that the phases can set a few timers.
	spareRows = 12
	// A phase that fills the state with other data keeps rowsKept rows, for the loads.
	rowsKept = 40
)

const hogScript = `local H = object "hog"
function H:init() self.rows, self.small, self.notes, self.news, self.count = {}, {}, {}, {}, 0 end
function H.replicated:add(n) self.rows[#self.rows + 1] = ("r"):rep(n) end
function H.replicated:put(i, row) self.rows[i] = row end
function H.query:size(padding) return #self.rows end
function H.replicated:add_small() for i = #self.small + 1, #self.small + 1000 do self.small[i] = {[i + 100] = {[i + 200] = true}} end end
function H.replicated:remove(n) for i = 1, n do self.rows[#self.rows] = nil end return #self.rows end
function H.replicated:rewrite(from, n)
  for i = from, from + n - 1 do
    local at = i % #self.rows + 1
    self.rows[at] = ("%08d"):format(index()) .. self.rows[at]:sub(9)
  end
end
function H.replicated:add_notes(batch, count, n)
  local notes = {}
  for i = 1, count do notes[i] = ("n"):rep(n) end
  self.notes[batch] = notes
end
function H.replicated:thin_notes(batch, keep_every)
  for i in pairs(self.notes[batch]) do if i % keep_every > 0 then self.notes[batch][i] = nil end end
end
function H.replicated:drop_notes() self.notes = {} end
function H.replicated:add_records(batch)
  local records = {}
  for i = 1, 1000 do
    local record, prefix = {}, ("%11d"):format(batch * 1000 + i)
    for j = 1, 8 do record[prefix .. j] = true end
    record[100] = true -- the record now needs two trees, and keeps them as it shrinks
    for j = 7, 8 do record[prefix .. j] = nil end
    records[tostring(i * 7919 % 10007)] = record
  end
  self.notes[batch] = records
end
function H.replicated:add_packed(batch)
  local records = {}
  for i = 1, 2000 do records[tostring(i * 7919 % 10007)] = {a = ("p"):rep(26)} end
  self.notes[batch] = records
end
function H.replicated:update_packed(batch)
  for _, record in pairs(self.notes[batch]) do record.a = ("%26d"):format(index()) end
end
function H.replicated:inc() self.count = self.count + 1 return self.count end
function H.replicated:ignore(padding) end
function H.replicated:announce() self.news[1] = ("n"):rep(500000 + index() % 1000) end
function H.replicated:tell() for i = 1, 10 do emit("t", ("e"):rep(60000)) end end
function H.replicated:resize(n) self.width = n end
function H.query:banner(id) return ("b"):rep(self.width), id end
function H.query:copy(n)
  local t = {}
  for i = 1, n do t[i] = ("q"):rep(100000) for _ = 1, 10000 do end end
  return #t
end`

// A memoryStress is a test cluster under memory pressure. The test sends its nodes up to ten times as
// much data as their memory limits allow, so they are expected to refuse some requests.
//
// A node's memory budget is divided into parts called holders. Each limits the memory used for one
// kind of data, such as client sessions, scripts or the Raft log.
type memoryStress struct {
	*nodetest.Cluster
	ctx    context.Context // canceled when a node dies
	cancel context.CancelCauseFunc
	cl     *client.Client
	limits map[string]int64
	excess map[string]int64 // by how much one call may exceed a limit

	acked, unknown atomic.Int64 // counts of hog:inc calls by outcome: acknowledged or unknown

	mu        sync.Mutex
	peaks     map[string]client.HolderUsage // the peak memory use of each holder, on any node, in the current phase
	openConns []net.Conn                    // connections to close at the end of the current phase
}

// holderLoads maps the name of each holder (a part of a node's memory budget) to a function that
// tries to fill that holder with the given number of bytes. The holder "peers" has no function of
// its own, because the function for "log" fills it too. "code" and "descriptions" have phases instead.
var holderLoads = map[string]func(s *memoryStress, bytes int64){
	"sessions": func(s *memoryStress, bytes int64) {
		const ringBytes = command.SessionWindow * 64
		s.runConcurrently(8, bytes/ringBytes/10, func(int64) {
			c := s.dialNative(s.leader().Addr)
			defer c.Close()
			// Open client sessions and abandon them, making each use as much of the node's memory
			// as possible. To do that, each session makes one call with the highest sequence number
			// allowed, and never acknowledges the response.
			for range 10 {
				if res, ok := c.request(wire.OpPropose, command.AppendOpen(nil)); ok {
					call := command.AppendCall(nil, 0, 0, "hog", "ignore", codec.AppendArrayLen(nil, 0))
					c.request(wire.OpPropose, command.AppendIn(nil, call, command.OpenedSession(res), command.SessionWindow, 0))
				}
			}
		})
	},
	"scripts": func(s *memoryStress, bytes int64) {
		source := "--" + strings.Repeat("s", 250_000)
		s.runConcurrently(1, bytes/int64(len(source)), func(i int64) {
			s.cl.Deploy(s.ctx, []client.Script{{Name: fmt.Sprintf("s%d.lua", i), Source: source}})
		})
	},
	"users": func(s *memoryStress, bytes int64) {
		rights := slices.Repeat([]string{"read:" + strings.Repeat(strings.Repeat("o", 127)+",", 63) + "o"}, 16)
		c, key := s.dialNative(s.leader().Addr), make([]byte, 32)
		s.runConcurrently(1, bytes/int64(len(rights)*len(rights[0])), func(i int64) {
			c.request(wire.OpPropose, command.AppendSetUser(nil, 0, 0, fmt.Sprint("u", i), key, key, rights))
		})
	},
	"events": func(s *memoryStress, bytes int64) { s.makeCalls(2, bytes/600_000, "tell") },
	"versions": func(s *memoryStress, bytes int64) {
		const rows = 40
		var readers []nativeConn
		for _, p := range s.Nodes {
			readers = append(readers, s.dialNative(p.Addr))
		}
		s.runConcurrently(1, bytes/rows/rowBytes, func(i int64) {
			// Start a paged read on each node and never finish it. The node then has to keep the
			// current version of the state in memory, although the next call overwrites rows.
			for _, c := range readers {
				c.request(wire.OpQuery, command.AppendPageQuery(nil, command.PageQuery{Object: "hog", Cursor: uint64(i + 1), Entries: 1, Bytes: 1}))
			}
			s.cl.Call(s.ctx, "hog", "rewrite", i*rows, rows)
		})
	},
	"queries": func(s *memoryStress, bytes int64) {
		const strings = 150
		s.runOnEachNode(bytes/strings/rowBytes, func(addr string) {
			s.dialNative(addr).request(wire.OpQuery, command.AppendQuery(nil, "hog", "copy", codec.AppendInt(codec.AppendArrayLen(nil, 1), strings)))
		})
	},
	"requests": func(s *memoryStress, bytes int64) {
		const size = 8 << 20
		frame := requestFrame(wire.OpPropose, make([]byte, size))
		body := fmt.Appendf(nil, "POST /v1/call/hog/ignore HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", size, strings.Repeat(" ", size-1))
		// Send one request in the native protocol and one over HTTP, each without its last byte, so
		// that the node has to keep buffering both.
		s.runOnEachNode(bytes/size/2, func(addr string) {
			s.dialNative(addr).Write(frame[:len(frame)-1])
			s.dialSocket(addr).Write(body)
		})
	},
	"responses": func(s *memoryStress, bytes int64) {
		const reads = 200
		row := requestFrame(wire.OpQuery, command.AppendGet(nil, "hog", command.Path{codec.AppendString(nil, "rows"), codec.AppendInt(nil, 1)}.Append(nil)))
		// Send many reads and never read the responses, so that they pile up on the node.
		s.runOnEachNode(bytes/reads/rowBytes, func(addr string) {
			s.dialNative(addr).Write(slices.Repeat(row, reads))
			io.WriteString(s.dialSocket(addr), strings.Repeat("GET /v1/state/hog/rows/1 HTTP/1.1\r\nHost: localhost\r\n\r\n", reads))
		})
	},
	"watches": func(s *memoryStress, bytes int64) {
		// Open watches and never read their updates, so that the updates pile up on the node.
		s.runOnEachNode(20, func(addr string) {
			for _, path := range []string{"rows", "news"} {
				fmt.Fprintf(s.dialSocket(addr), "GET /v1/watch/hog/%s HTTP/1.1\r\nHost: localhost\r\n\r\n", path)
			}
		})
		s.makeCalls(1, bytes/500_000, "announce")
	},
	"connections": func(s *memoryStress, bytes int64) {
		var files syscall.Rlimit
		syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files)
		addr := s.leader().Addr
		s.runConcurrently(4, min(bytes/(32<<10), int64(files.Cur)*3/4), func(int64) {
			io.WriteString(s.dialSocket(addr), "GET /v1/watch/hog/idle HTTP/1.1\r\nHost: localhost\r\n\r\n")
		})
	},
	"log": func(s *memoryStress, bytes int64) { s.makeCalls(2, bytes/1e6+1, "ignore", strings.Repeat("l", 1e6)) },
	"queues": func(s *memoryStress, bytes int64) {
		// Use few connections, so that the node's memory limit for incoming requests is never
		// reached. If the node refuses a request, the cause must then be a full queue.
		const connections = 16
		call := command.AppendCall(nil, 0, 0, "hog", "ignore", codec.AppendBytes(codec.AppendArrayLen(nil, 1), make([]byte, 1<<20)))
		s.runOnEachNode(connections, func(addr string) {
			c := s.dialNative(addr)
			// Calls sent to any node end up in the leader's queues, so divide the bytes among all
			// nodes and connections.
			for range bytes>>20/connections/int64(len(s.Nodes)) + 1 {
				if res, _ := c.request(wire.OpPropose, call); res.Code == command.CodeOverloaded {
					s.recordRefusal("queues")
				}
			}
		})
	},
}

// integrationPhases selects the phases that make integration runs.
const integrationPhases = "^(together|restart|spilled_texts)$"

// TestMemory starts three nodes with 512 MiB each and fills their state quota. It then overloads
// each part of their memory budget (each "holder") on its own, fragments their heaps, and finally
// overloads all parts together, with long strings in the state and again with its costliest tables, unpacked and packed.
// Three other nodes then hold a spilled state: see spilledPhases. No node may die, and no acknowledged call may be lost.
func TestMemory(t *testing.T) {
	phases := cmp.Or(*memoryPhases, effort.Pick(integrationPhases, integrationPhases, "."))
	// The loads that take longest are sent in full only before a release.
	slowLoads := []string{"log", "scripts", "sessions", "users"}
	slowFactor := effort.Pick[int64](3, 3, overloadFactor)
	var s *memoryStress
	var selected []func()
	var skipped []string
	add := func(name string, run func()) {
		if regexp.MustCompile(phases).MatchString(name) && !regexp.MustCompile(*memorySkipped).MatchString(name) {
			selected = append(selected, run)
		} else {
			skipped = append(skipped, name)
		}
	}
	// These have a node of their own, and run before the cluster starts.
	add("all_failed", func() { runTimerPhase(t, (*timerStress).withFailedTimers) })
	add("all_pending", func() { runTimerPhase(t, (*timerStress).withPendingTimers) })
	add("packed_commands", func() { runPackedPhase(t) })
	add("convert_fits", func() { runConversionPhase(t, (*packedStress).convertLargestTable) })
	add("convert_refused", func() { runConversionPhase(t, (*packedStress).convertOversizedTable) })
	phase := func(name string, run func()) {
		add(name, func() {
			if s == nil {
				s = newMemoryStress(t)
			}
			s.runPhase(name, run)
		})
	}
	phase("code", func() { s.overloadCode() }) // while there is room for sources
	for _, name := range slices.Sorted(maps.Keys(holderLoads)) {
		phase(name, func() {
			factor := int64(overloadFactor)
			if slices.Contains(slowLoads, name) {
				factor = slowFactor
			}
			holderLoads[name](s, factor*s.limits[name])
			s.awaitPressure(name)
		})
	}
	phase("live", func() { s.overloadLiveQueries(overloadFactor * s.limits["watches"]) })
	phase("idle", func() { s.fillWithIdleClients() })
	phase("descriptions", func() { s.overloadDescriptions() })
	phase("fragmentation", func() {
		restarted := s.follower()
		restart := func(args []string) {
			restarted.Kill()
			restarted.Args = args
			restarted.Start()
			s.AwaitHealthy(3)
		}
		usual := restarted.Args
		restart(slices.Concat(usual, []string{"--snapshot-entries", "1000000"}))
		s.fragment()
		restart(usual) // it replays those calls at full speed, and can't refuse any
	})
	phase("together", func() { s.overloadAll(slowFactor) })
	phase("records", func() {
		s.fillWithRecords()
		s.overloadAll(missedLogFactor) // collections of such a heap are slow, so send no more than it takes
		s.callWithRoom("drop_notes")
		s.fillWithRows()
	})
	phase("packed_tables", func() { s.overloadPacked() })
	phase("restart", func() {
		for _, p := range s.Nodes {
			p.Kill()
		}
		s.StartAll()
	})
	phase("diskless", func() {
		s.randomizeRows()
		p := s.Add(wiretest.Addrs(t, 1)[0], "--observer", "--durability", "memory", "--join", s.Nodes[0].Addr)
		p.Binary = s.Nodes[0].Binary
		awaitInstall := s.expectSnapshotInstall(p)
		s.supervise(p)
		p.MustStart(t)
		awaitInstall()
		// The node is paused while it writes a snapshot, so that the leader's arrives beside its own.
		for _, headStart := range []time.Duration{10 * time.Millisecond, 30 * time.Millisecond} {
			awaitInstall = s.expectSnapshotInstall(p)
			pause := func() bool {
				s.startSnapshot(p)
				time.Sleep(headStart)
				return p.Freeze()
			}
			s.fallBehind(p, pause, func() { p.Signal(syscall.SIGCONT) })
			awaitInstall()
		}
		for range 2 {
			if err := s.snapshot(p); err != nil {
				t.Fatal(err)
			}
			holderLoads["versions"](s, s.limits["versions"]*2)
		}
	})
	var spilled *spilledStress
	for _, p := range spilledPhases {
		add(p.name, func() {
			if spilled == nil {
				spilled = newSpilledStress(t)
			}
			spilled.run(p)
		})
	}
	if len(selected) == 0 {
		t.Fatalf("-phases %s matches none of: %s", phases, strings.Join(skipped, " "))
	}
	for _, run := range selected {
		if !t.Failed() {
			run()
		}
	}
	if len(skipped) > 0 {
		t.Logf("skipped phases: %s", strings.Join(skipped, " "))
	}
}

// overloadAll sends each holder the given multiple of its limit, all at once, while a follower
// restarts and installs a snapshot.
func (s *memoryStress) overloadAll(factor int64) {
	lagging := s.follower()
	awaitInstall := s.expectSnapshotInstall(lagging)
	var all sync.WaitGroup
	for name, load := range holderLoads {
		all.Go(func() {
			times := factor
			if name == "log" {
				s.fallBehind(lagging, lagging.Kill, func() { lagging.Start() })
				times -= missedLogFactor
			}
			load(s, times*s.limits[name])
		})
	}
	all.Wait()
	awaitInstall()
}

// overloadLiveQueries opens live queries whose results add up to the given number of bytes on each
// node, and never reads those results. Their results count against the part of the memory budget
// named "watches". The first half of the queries are opened with small results, which then grow, so
// the node has to evict queries. The second half have large results from the start, so the node has
// to refuse queries.
func (s *memoryStress) overloadLiveQueries(bytes int64) {
	const resultBytes = 500_000
	var ids, refused atomic.Int64 // each query gets its own id as an argument, so that none share a result
	open := func(addr string) {
		args := codec.AppendInt(codec.AppendArrayLen(nil, 1), ids.Add(1))
		res, _ := s.dialNative(addr).request(wire.OpWatch, wire.AppendWatch(nil, wire.Watch{Object: "hog", Method: "banner", Args: args}))
		if res.Code == command.CodeOverloaded && strings.Contains(res.Message, "memory for live queries") {
			refused.Add(1)
		}
		fmt.Fprintf(s.dialSocket(addr), "GET /v1/live/hog/banner/%d HTTP/1.1\r\nHost: localhost\r\n\r\n", ids.Add(1))
	}
	for _, width := range []int{1, resultBytes} {
		s.makeCalls(1, 1, "resize", width)
		s.runOnEachNode(bytes/resultBytes/4, open) // two halves, and two queries per call of open
	}
	s.samplePeaks()
	if refused.Load() == 0 {
		s.T.Error("no live query was refused for lack of memory")
	}
}

// fillWithIdleClients takes most of the leader's connections. Each sends one burst of queries, reads
// the responses, and then stays open.
func (s *memoryStress) fillWithIdleClients() {
	const queries = 1000
	var burst []byte
	query := command.AppendQuery(nil, "hog", "size", codec.AppendString(codec.AppendArrayLen(nil, 1), strings.Repeat("i", 50)))
	for id := range uint64(queries) {
		frame, mark := wire.BeginFrame(burst)
		burst = wire.EndFrame(wire.AppendRequest(frame, wire.Request{ID: id, Op: wire.OpQuery, Payload: query}), mark)
	}
	addr := s.leader().Addr
	clients := s.limits["connections"] / (32 << 10) * 5 / 6
	var served atomic.Int64
	s.runConcurrently(4, clients, func(int64) {
		c := s.dialNative(addr)
		c.Write(burst)
		for range queries {
			if _, err := c.frames.Next(); err != nil {
				return
			}
		}
		served.Add(1)
	})
	if served.Load() != clients {
		s.T.Errorf("%d of %d clients got their responses", served.Load(), clients)
	}
}

// fragment replaces the rows with short strings, in rounds. Each round fills 95 % of the quota with strings
// of another size class, and then deletes seven in eight. The survivors keep all of that round's memory,
// unless the nodes compact it. If they fall behind, they may refuse growth, but only for a while.
func (s *memoryStress) fragment() {
	const notesPerCall, keepEvery, entryBytes = 2000, 8, 64
	s.callWithRoom("remove", s.countRows())
	var batches int64
	for _, noteBytes := range []int64{300, 400, 500, 700, 1000, 1300, 2000, 3000} {
		var room int64
		s.Await("the size of the state", func() bool {
			st := s.Status()
			if st == nil || st.State == nil {
				return false
			}
			room = st.State.Quota/100*95 - st.State.Bytes
			return room > st.State.Quota/10 // otherwise the status is from before the deletions
		})
		first := batches
		for notes := room / (noteBytes + entryBytes); notes > 0; notes -= notesPerCall {
			batches++
			s.callWithRoom("add_notes", batches, min(notes, notesPerCall), noteBytes)
		}
		for batch := first + 1; batch <= batches; batch++ {
			s.callWithRoom("thin_notes", batch, keepEvery)
		}
	}
	s.callWithRoom("drop_notes")
	s.fillWithRows()
}

// callWithRoom calls a method of the object "hog", and retries while the state is held.
func (s *memoryStress) callWithRoom(method string, args ...any) {
	s.Await("enough memory for "+method, func() bool {
		_, err := s.cl.Call(s.ctx, "hog", method, args...)
		if err != nil && !strings.Contains(err.Error(), "low on memory") {
			s.T.Fatalf("%s: %v", method, err)
		}
		return err == nil
	})
}

// fillWithRecords replaces nearly all rows with the data that takes the most memory for its unpacked size: small
// records whose field names all differ. It adds as many as stay unpacked, which is a sixteenth more than
// the quota. That must cause no hold.
func (s *memoryStress) fillWithRecords() {
	const batchBytes = 1000 * (64 + 4 + 128 + 6*44 + 64) // unpacked
	s.callWithRoom("remove", s.countRows()-rowsKept)
	room := memoryCap/4*17/16 - rowsKept*rowBytes - smallTablesBytes()
	for batch := range room / batchBytes {
		if _, err := s.cl.Call(s.ctx, "hog", "add_records", batch+1); err != nil {
			s.T.Fatal(err)
		}
	}
}

// smallTablesBytes returns the unpacked size of the tables that the state has in every phase.
func smallTablesBytes() int64 { return memoryCap / 4 * *memoryTables / 100 }

// fillWithRows fills the state almost up to its quota.
func (s *memoryStress) fillWithRows() {
	s.runConcurrently(8, 8, func(int64) {
		for err := error(nil); client.CodeOf(err) != client.CodeBudget && s.ctx.Err() == nil; {
			_, err = s.cl.Call(s.ctx, "hog", "add", rowBytes)
		}
	})
	s.makeCalls(1, 1, "remove", spareRows)
}

func (s *memoryStress) countRows() (rows int64) {
	if values, err := s.cl.Query(s.ctx, "hog", "size"); err != nil || client.Scan(values, &rows) != nil {
		s.T.Fatal(values, err)
	}
	return rows
}

// newMemoryStress starts three nodes with limited memory, and fills the state.
func newMemoryStress(t *testing.T) *memoryStress {
	s := &memoryStress{Cluster: nodetest.NewCluster(t, 3), limits: map[string]int64{}}
	s.ctx, s.cancel = context.WithCancelCause(t.Context())
	limited := s.limitedBinary(memoryCap)
	for _, p := range s.Nodes {
		p.Binary = limited
		s.supervise(p)
	}
	s.StartAll()
	s.awaitQuota(memoryCap / 4)
	s.cl = s.Dial(s.ctx)
	t.Cleanup(func() { s.cl.Close() })
	if _, _, err := s.cl.Deploy(s.ctx, []client.Script{{Name: "hog.lua", Source: hogScript}}); err != nil {
		t.Fatal(err)
	}
	s.runPhase("fill", func() {
		s.makeCalls(2, smallTablesBytes()/448_000, "add_small")
		s.fillWithRows()
	})
	for _, h := range s.AwaitHealthy(3).Nodes[0].Memory {
		s.limits[h.Name] = h.Limit
	}
	return s
}

// limitedBinary returns the path of a script that runs syncsh with the given bytes of memory.
func (s *memoryStress) limitedBinary(bytes int) string {
	limited := filepath.Join(s.Dir, "limited")
	if err := os.WriteFile(limited, fmt.Appendf(nil, "#!/bin/sh\nulimit -d %d\nunset GOGC GOMEMLIMIT\nexec %q \"$@\"\n", bytes>>10, nodetest.Binary), 0o755); err != nil {
		s.T.Fatal(err)
	}
	return limited
}

func (s *memoryStress) awaitQuota(bytes int64) {
	s.Await("the quota", func() bool {
		st := s.Status()
		return st != nil && st.State != nil && st.State.Quota == bytes
	})
}

// runPhase runs one phase of the test. It calls applyLoad while a client keeps incrementing a
// counter. Afterwards the nodes must release the memory that the load used, and serve calls again.
// No acknowledged increment may be lost.
func (s *memoryStress) runPhase(name string, applyLoad func()) {
	began := time.Now()
	s.peaks = map[string]client.HolderUsage{}
	ctx, stop := context.WithCancel(s.ctx)
	var background sync.WaitGroup
	defer background.Wait()
	defer stop()
	every := func(d time.Duration, do func()) {
		background.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(d) {
				do()
			}
		})
	}
	every(50*time.Millisecond, s.increment)
	every(100*time.Millisecond, s.samplePeaks)
	applyLoad()
	for _, c := range s.openConns {
		c.Close()
	}
	s.openConns = nil
	stop()
	background.Wait()

	s.Await("idle holders", func() bool {
		st := s.Status()
		return st != nil && st.Leader != "" && nodetest.CountAlive(st) == len(s.Nodes) && !slices.ContainsFunc(st.Nodes, func(n client.StatusNode) bool {
			return slices.ContainsFunc(n.Memory, func(h client.HolderUsage) bool { return isTransientHolder(h.Name) && h.Bytes > 1<<20 })
		})
	})
	var count int64
	s.Await("a call", func() bool {
		values, err := s.cl.Call(s.ctx, "hog", "inc")
		s.recordOutcome(err)
		return err == nil && client.Scan(values, &count) == nil
	})
	if acked, unknown := s.acked.Load(), s.unknown.Load(); count < acked || count > acked+unknown {
		s.T.Fatalf("%s: the count is %d after %d acknowledged calls and %d that failed", name, count, acked, unknown)
	}
	s.AwaitEqual(len(s.Nodes))
	var report []string
	for _, holder := range slices.Sorted(maps.Keys(s.peaks)) {
		h := s.peaks[holder]
		if h.Bytes > h.Limit*3/2+s.excess[holder] {
			s.T.Errorf("%s: %+v", name, h)
		}
		if h.Bytes > h.Limit/4 {
			report = append(report, fmt.Sprintf("%s %d %%", h.Name, 100*h.Bytes/h.Limit))
		}
	}
	peaks, cpu := s.resources()
	s.T.Logf("%s: %v; since their start the nodes took %v MiB and %v of CPU; %s", name, time.Since(began).Round(time.Second), peaks, cpu, strings.Join(report, ", "))
}

// isTransientHolder reports whether a holder (a part of a node's memory budget) is used only for
// work in progress. Such a holder should be almost empty when the node is idle.
func isTransientHolder(holder string) bool {
	return slices.Contains([]string{"versions", "queries", "requests", "responses", "watches", "peers", "queues", "connections"}, holder)
}

func (s *memoryStress) increment() {
	_, err := s.cl.Call(s.ctx, "hog", "inc")
	s.recordOutcome(err)
}

func (s *memoryStress) recordOutcome(err error) {
	if err == nil {
		s.acked.Add(1)
	} else {
		s.unknown.Add(1)
	}
}

// samplePeaks fetches the nodes' status and updates s.peaks. For each part of the memory budget,
// s.peaks keeps the highest usage seen so far, and the highest count of items that were refused or
// evicted.
func (s *memoryStress) samplePeaks() {
	ctx, cancel := context.WithTimeout(s.ctx, time.Second)
	defer cancel()
	st, err := s.cl.Status(ctx)
	if err != nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, n := range st.Nodes {
		for _, h := range n.Memory {
			peak := s.peaks[h.Name]
			h.Shed = max(h.Shed, peak.Shed)
			peak.Shed = h.Shed
			if peak.Name == "" || h.Bytes*peak.Limit > peak.Bytes*h.Limit {
				peak = h
			}
			s.peaks[h.Name] = peak
		}
	}
}

// recordRefusal records that a request was refused because a holder (a part of the memory budget)
// was full. It is needed for those holders whose refusals do not appear in the node's status.
func (s *memoryStress) recordRefusal(holder string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.peaks[holder]
	h.Shed++
	s.peaks[holder] = h
}

// awaitPressure waits until a holder (a part of the memory budget) is under pressure, meaning that
// it has refused or evicted something, or is more than a quarter full.
func (s *memoryStress) awaitPressure(holder string) {
	deadline := time.Now().Add(30 * time.Second)
	s.Await("pressure on "+holder, func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		h := s.peaks[holder]
		if time.Now().After(deadline) {
			s.T.Fatalf("the load did not reach its holder: %+v", h)
		}
		return h.Shed > 0 || h.Bytes > h.Limit/4
	})
}

// resources returns each node's peak resident memory and CPU time.
func (s *memoryStress) resources() (peakMiB []int, cpu []time.Duration) {
	for _, p := range s.Nodes {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Pid()))
		stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.Pid()))
		_, line, _ := strings.Cut(string(status), "VmHWM:")
		var kB, user, system int
		fmt.Sscan(line, &kB)
		if fields := strings.Fields(string(stat)); len(fields) > 14 {
			fmt.Sscan(fields[13]+" "+fields[14], &user, &system)
		}
		peakMiB, cpu = append(peakMiB, kB>>10), append(cpu, time.Duration((user+system)/100)*time.Second)
	}
	return peakMiB, cpu
}

// randomizeRows overwrites the rows with random bytes, so that compression can't make a snapshot
// smaller than the state. Only the phase with a diskless node needs this, because that node keeps
// its snapshots in memory. Random rows would slow down the other phases.
func (s *memoryStress) randomizeRows() {
	s.runConcurrently(8, s.countRows(), func(i int64) {
		row := make([]byte, rowBytes)
		rand.Read(row)
		if _, err := s.cl.Call(s.ctx, "hog", "put", i+1, row); err != nil {
			s.T.Error(err)
		}
	})
}

// fallBehind makes node p fall so far behind that it needs a snapshot to catch up. It calls
// takeOffline, makes the other nodes append many entries and compact their logs, and then calls
// bringOnline.
func (s *memoryStress) fallBehind(p *nodetest.Member, takeOffline func() bool, bringOnline func()) {
	takeOffline()
	holderLoads["log"](s, missedLogFactor*s.limits["log"])
	for _, other := range s.Nodes {
		if other != p {
			// The error is ignored: the request may fail if the log's size has already triggered a
			// snapshot.
			s.snapshot(other)
		}
	}
	bringOnline()
}

func (s *memoryStress) leader() *nodetest.Member {
	for {
		if st, err := s.cl.NodeStatus(s.ctx); err == nil && st.Leader != "" {
			return s.Node(st.Leader)
		} else if s.ctx.Err() != nil {
			return s.Nodes[0]
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func (s *memoryStress) follower() *nodetest.Member {
	return s.Nodes[(slices.Index(s.Nodes, s.leader())+1)%3]
}

// supervise monitors node p in the background. If the node dies, supervise fails the test and
// cancels s.ctx, which stops the goroutines that generate load.
func (s *memoryStress) supervise(p *nodetest.Member) {
	var watcher sync.WaitGroup
	s.T.Cleanup(watcher.Wait)
	watcher.Go(func() {
		for ; s.ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
			if err := p.Crash(); err != nil {
				s.T.Error(err)
				s.cancel(err)
			}
		}
	})
}

// expectSnapshotInstall returns a function that waits until node p has installed a new snapshot
// from the leader. Snapshots that p has already installed don't count.
func (s *memoryStress) expectSnapshotInstall(p *nodetest.Member) (await func()) {
	installs := func() int { return strings.Count(p.Log(), "installed the leader's snapshot") }
	before := installs()
	return func() { s.Await(p.Name+" to install a snapshot", func() bool { return installs() > before }) }
}

// snapshot makes a node write a snapshot.
func (s *memoryStress) snapshot(p *nodetest.Member) error {
	cl := nodetest.Dial(s.ctx, s.T, client.Config{Addrs: []string{p.Addr}, Timeout: wiretest.Patience})
	defer cl.Close()
	_, err := cl.Snapshot(s.ctx)
	return err
}

// startSnapshot asks a node to write a snapshot at once, and does not wait for the response.
func (s *memoryStress) startSnapshot(p *nodetest.Member) {
	frame, mark := wire.BeginFrame(nil)
	s.dialNative(p.Addr).Write(wire.EndFrame(wire.AppendRequest(frame, wire.Request{Op: wire.OpSnapshot, Mode: wire.Stale}), mark))
}

// runConcurrently calls do(i) for each i from 0 to n-1, using the given number of goroutines. It
// stops early if a node dies.
func (s *memoryStress) runConcurrently(goroutines int, n int64, do func(i int64)) {
	var next atomic.Int64
	var all sync.WaitGroup
	for range goroutines {
		all.Go(func() {
			for i := next.Add(1) - 1; i < n && s.ctx.Err() == nil; i = next.Add(1) - 1 {
				do(i)
			}
		})
	}
	all.Wait()
}

// runOnEachNode calls do(addr) n times for the address of each node. All calls run concurrently.
func (s *memoryStress) runOnEachNode(n int64, do func(addr string)) {
	nodes := int64(len(s.Nodes))
	s.runConcurrently(int(n*nodes), n*nodes, func(i int64) { do(s.Nodes[i%nodes].Addr) })
}

// makeCalls calls a method of the object "hog" n times, using the given number of goroutines, and
// ignores errors. It uses a regular client, so requests that a node refuses are retried.
func (s *memoryStress) makeCalls(goroutines int, n int64, method string, args ...any) {
	cl := nodetest.Dial(s.ctx, s.T, client.Config{Addrs: strings.Split(s.Connect(), ","), Timeout: 30 * time.Second})
	defer cl.Close()
	s.runConcurrently(goroutines, n, func(int64) { cl.Call(s.ctx, "hog", method, args...) })
}

// dialSocket opens a connection that lasts until the end of the phase. If dialing fails, it
// returns a connection on which every operation fails.
func (s *memoryStress) dialSocket(addr string) net.Conn {
	c, err := net.DialTimeout("tcp", addr, 5*time.Second)
	if err != nil {
		c, _ = net.Pipe()
		c.Close()
	}
	c.SetDeadline(time.Now().Add(time.Minute))
	context.AfterFunc(s.ctx, func() { c.Close() })
	s.mu.Lock()
	defer s.mu.Unlock()
	s.openConns = append(s.openConns, c)
	return c
}

// nativeConn speaks the native protocol directly, without a client's flow
// control or retries.
type nativeConn struct {
	net.Conn
	frames *wire.Reader
}

func (s *memoryStress) dialNative(addr string) nativeConn {
	c := nativeConn{Conn: s.dialSocket(addr)}
	c.frames = wire.NewReader(c, wire.FrameBytesMax)
	hello, mark := wire.BeginFrame(wire.AppendPreamble(nil, wire.RoleClient))
	c.Write(wire.EndFrame(wire.AppendHello(hello, "strain"), mark))
	c.frames.Next()
	return c
}

func requestFrame(op wire.Op, payload []byte) []byte {
	b, mark := wire.BeginFrame(nil)
	return wire.EndFrame(wire.AppendRequest(b, wire.Request{Op: op, Payload: payload}), mark)
}

// request sends one request, and reports whether it succeeded.
func (c nativeConn) request(op wire.Op, payload []byte) (res command.Result, ok bool) {
	c.Write(requestFrame(op, payload))
	frame, err := c.frames.Next()
	if err == nil {
		_, res, err = wire.DecodeReply(frame)
	}
	return res, err == nil && res.Code == command.CodeOK
}
