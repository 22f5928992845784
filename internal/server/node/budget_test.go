package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/scan"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

const rows = `local R = object "rows"
function R:init() self.list = {} end
function R.replicated:fill(n, padding) for i = 1, n do self.list[i] = ("x"):rep(100000 + index()) end end
function R.query:count() return #self.list end
function R.query:copy() local t = {} for i, row in ipairs(self.list) do t[i] = row .. i end return #t end`

func holderUsage(n *Node, name string) (found wire.HolderUsage) {
	onLoop(n, func(l *loop) {
		for _, h := range l.memory(0) {
			if h.Name == name {
				found = h
			}
		}
	})
	return found
}

func awaitQuota(t *testing.T, n *Node) {
	awaitCondition(t, "the quota", func() bool { return holderUsage(n, "state").Limit > 0 })
}

func fillRows(t *testing.T, cl *client.Client, n int) {
	t.Helper()
	if _, err := cl.Call(t.Context(), "rows", "fill", n); err != nil {
		t.Fatal(err)
	}
}

func TestLimitsSumToLessThanTheMemory(t *testing.T) {
	for _, memory := range []int64{512 << 20, 2 << 30, 64 << 30} {
		for _, data := range []string{"", t.TempDir()} {
			n, _ := startTallyNode(t, Config{Memory: memory, Data: data, UploadsLog: memory < 64<<30})
			awaitQuota(t, n)
			sum := n.machine.Load().CallBytes
			onLoop(n, func(l *loop) {
				for _, pool := range l.memory(0) {
					// These limits include memory that is borrowed from the quota or from code_bytes. Leave
					// that out, so that it is not counted twice.
					own := map[string]int64{
						"versions": l.budget.Versions, "connections": l.budget.Connections,
						"watches": l.budget.Watches, "descriptions": l.budget.Descriptions,
					}
					if limit, borrows := own[pool.Name]; borrows {
						pool.Limit = limit
					}
					sum += pool.Limit
					if pool.Limit <= 0 {
						t.Errorf("%s has no limit", pool.Name)
					}
				}
			})
			if sum >= memory {
				t.Errorf("data %q: the limits take %d of %d bytes", data, sum, memory)
			}
		}
	}
}

// The uploads take their memory from the log's share, so the limits add up to no more than without them.
func TestUploadsTakeFromTheLog(t *testing.T) {
	plain, _ := startTallyNode(t, Config{Memory: 512 << 20})
	n, _ := startTallyNode(t, Config{Memory: 512 << 20, UploadsLog: true})
	log, uploads := holderUsage(n, "log"), holderUsage(n, "backup")
	if want := holderUsage(plain, "log").Limit; log.Limit+uploads.Limit != want || uploads.Limit != n.Recent().Limit()+n.UploadBytes() {
		t.Errorf("the log has %d bytes and the uploads %d, want %d together", log.Limit, uploads.Limit, want)
	}
	if uploads.Bytes == 0 || plain.Recent().BytesAfter(0) != 0 {
		t.Errorf("the buffer has %d bytes with uploads, and %d without", uploads.Bytes, plain.Recent().BytesAfter(0))
	}
}

// The share of code_bytes costs clients nothing, and leaves room for a raised setting, until scripts use it.
func TestUnusedCodeBytesAreLent(t *testing.T) {
	const percent = 512 << 20 / 100
	n, cl := startTallyNode(t, Config{Memory: 512 << 20})
	awaitQuota(t, n)
	limitsAre := func(connections, watches int64) bool {
		return holderUsage(n, "connections").Limit == connections && holderUsage(n, "watches").Limit == watches
	}
	if !limitsAre(10*(percent/2), 3*percent) || n.connectionsMax() != 819 {
		t.Errorf("with small scripts: %+v, %+v", holderUsage(n, "connections"), holderUsage(n, "watches"))
	}
	awaitCondition(t, "the sum of the limits", func() bool { return n.limits.Load() != nil })
	before := n.limits.Load().bytes
	if err := cl.SetSetting(t.Context(), "call_bytes", 40<<20); err != nil {
		t.Fatal(err)
	}
	awaitCondition(t, "the setting", func() bool { return n.limits.Load().bytes > before+8<<20 })
	if total := n.limits.Load(); total.bytes > 512<<20 {
		t.Errorf("with small scripts, the limits take %d bytes", total.bytes)
	}

	deployNamed(t, cl, "large.lua", `return {("x"):rep(8e6), ("y"):rep(8e6)}`) // most of code_bytes
	awaitCondition(t, "the limits", func() bool { return n.limits.Load().bytes > 512<<20 && holderUsage(n, "code").Bytes > 60e6 })
	code := holderUsage(n, "code")
	if !limitsAre(n.budget.Connections+code.Limit-code.Bytes, n.budget.Watches) {
		t.Errorf("with %+v: %+v, %+v", code, holderUsage(n, "connections"), holderUsage(n, "watches"))
	}
}

// A client that reads an object page by page holds a cursor, which keeps an old version of the
// state in memory. Once abandoned cursors hold too many bytes that way, the node must evict them,
// oldest first.
func TestCursorsAreBoundedInBytes(t *testing.T) {
	n, cl := startTallyNode(t, Config{Memory: 64 << 20})
	awaitQuota(t, n)
	deployNamed(t, cl, "rows.lua", rows)
	page := command.PageQuery{Path: command.Path{codec.AppendString(nil, "list")}, Entries: 1, Bytes: 100}
	var cursors []*scan.Cursor
	for range 20 {
		fillRows(t, cl, 20)
		c := sourceOf(cl).Open("rows")
		if _, err := c.Page(page); err != nil {
			t.Fatal(err)
		}
		cursors = append(cursors, c)
	}
	if h := holderUsage(n, "versions"); h.Bytes > h.Limit || h.Bytes < h.Limit/2 || h.Shed == 0 {
		t.Errorf("%+v", h)
	}
	if _, err := cursors[0].Page(page); !errors.Is(err, scan.ErrLost) {
		t.Errorf("the oldest cursor: %v", err)
	}
	if _, err := cursors[len(cursors)-2].Page(page); err != nil {
		t.Errorf("a recent cursor: %v", err)
	}
	cl.Close()
	awaitCondition(t, "the memory", func() bool { return holderUsage(n, "versions").Bytes == 0 })
}

func TestQueriesShareTheirMemory(t *testing.T) {
	n, cl := startTallyNode(t, Config{Memory: 64 << 20})
	deployNamed(t, cl, "rows.lua", rows)
	fillRows(t, cl, 10)
	raw := rawDial(t, n)
	for _, c := range []struct {
		others int64
		want   command.Code
	}{{0, command.CodeOK}, {1 << 40, command.CodeOverloaded}} {
		n.holders.queries.Add(c.others)
		raw.send(wire.Request{Op: wire.OpQuery, Payload: command.AppendQuery(nil, "rows", "copy", codec.AppendArrayLen(nil, 0))})
		if res := raw.readResponse(); res.Code != c.want {
			t.Errorf("others use %d bytes: %v %s", c.others, res.Code, res.Message)
		}
		awaitCondition(t, "the memory", func() bool { return n.holders.queries.Load() == c.others })
	}
}

// A stale read from an in-process client runs on the caller's goroutine only if it needs little
// memory. Otherwise it goes to the node's pool of reader goroutines.
func TestLargeLocalReadsGoToTheReaders(t *testing.T) {
	n, cl := startTallyNode(t, Config{})
	deployNamed(t, cl, "rows.lua", rows)
	fillRows(t, cl, 10)
	servedInline := func(method string) bool {
		_, ok := localConn{node: n, member: true}.ReadStale(command.AppendQuery(nil, "rows", method, codec.AppendArrayLen(nil, 0)))
		return ok
	}
	awaitCondition(t, "an idle state", func() bool {
		if v, err := cl.Reading(client.Stale).Query(t.Context(), "rows", "copy"); err != nil || v[0] != int64(10) {
			t.Fatal(v, err)
		}
		if servedInline("copy") {
			t.Fatal("a large read bypassed the budget for queries")
		}
		return servedInline("count")
	})
}

// A follower without a disk has a state so large that a second copy would not fit in its memory.
// Before it installs a snapshot, the follower must therefore discard its old state and any cursors
// that read from that state. Afterwards it must serve the new state.
func TestInstallDiscardsALargeState(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		var partitionedID atomic.Uint64
		var discards discardCounter
		nodes, _ := startThree(t, func(_ int, cfg *Config) {
			cfg.Memory, cfg.Data, cfg.Logger = 64<<20, "", slog.New(slog.NewTextHandler(&discards, nil))
			cfg.Link = func(peer raft.ID) bool { return uint64(peer) != partitionedID.Load() }
		})
		var leader, follower *Node
		awaitCondition(t, "a leader", func() bool {
			for i, n := range nodes {
				if n.leads.Load() {
					leader, follower = n, nodes[(i+1)%3]
				}
			}
			return leader != nil
		})
		cl, local := dial(t, leader), dial(t, follower)
		defer cl.Close()
		defer local.Close()
		deployNamed(t, cl, "rows.lua", rows)
		fillRows(t, cl, 20)
		awaitRowCount := func(want int64) {
			t.Helper()
			awaitCondition(t, fmt.Sprint(want, " rows"), func() bool {
				v, err := local.Reading(client.Stale).Query(t.Context(), "rows", "count")
				return err == nil && v[0] == want
			})
		}
		awaitRowCount(20)
		cursor, page := sourceOf(local).Open("rows"), command.PageQuery{Path: command.Path{codec.AppendString(nil, "list")}, Entries: 1, Bytes: 100}
		if _, err := cursor.Page(page); err != nil {
			t.Fatal(err)
		}

		partitionedID.Store(uint64(follower.ID()))
		// Write more data than the log retains, so that the follower will need a snapshot.
		for range 12 {
			if _, err := cl.Call(t.Context(), "rows", "fill", 21, strings.Repeat("y", 500_000)); err != nil {
				t.Fatal(err)
			}
		}
		// Change the number of rows again, to a value that the follower can only learn from a snapshot.
		// It may already have 21 rows, if the first call above reached it before the partition took
		// effect.
		fillRows(t, cl, 22)
		for _, n := range nodes {
			c := dial(t, n)
			if _, err := c.Snapshot(context.Background()); err != nil {
				t.Fatal(err)
			}
			c.Close()
		}
		partitionedID.Store(0)
		awaitRowCount(22)
		if discards.Load() == 0 {
			t.Error("no state was discarded")
		}
		if _, err := cursor.Page(page); !errors.Is(err, scan.ErrLost) {
			t.Errorf("a cursor on the old state: %v", err)
		}
	})
}

// discardCounter is a log destination that counts the messages about discarded states.
type discardCounter struct{ atomic.Int64 }

func (d *discardCounter) Write(line []byte) (int, error) {
	d.Add(int64(strings.Count(string(line), "discarding the state")))
	return len(line), nil
}

// A restarted node replays states that were nearly full, which is no reason for an alarm.
func TestReplayRaisesNoQuotaAlarm(t *testing.T) {
	effort.Long(t)
	t.Parallel()
	n, cl := startTallyNode(t, Config{Data: t.TempDir()})
	deployNamed(t, cl, "rows.lua", rows)
	mustSucceed(t, cl.SetSetting(t.Context(), "state_bytes", 1_100_000))
	fillRows(t, cl, 10)
	awaitAlarm(t, cl, wire.AlarmStateQuota, true)
	mustSucceed(t, cl.SetSetting(t.Context(), "state_bytes", 10_000_000))
	cl.Close()
	stop(t, n)

	var log logLines
	cfg := n.cfg
	cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
	cfg.onWork = func(*replica.Work) { time.Sleep(100 * time.Millisecond) }
	n = startNode(t, cfg)
	t.Cleanup(n.Kill)
	await(t, n)
	if strings.Contains(log.String(), wire.AlarmStateQuota) {
		t.Errorf("the replay has raised the alarm:\n%s", log.String())
	}
}
