package node

import (
	"crypto/rand"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/quota"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
)

// Only a node with a data directory accepts a quota above the default. It knows that from its first request on.
func TestRaisedQuotaNeedsADataDirectory(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		for data, refusal := range map[string]string{"": "at most 4194304 bytes, because a voter has no data directory", t.TempDir(): ""} {
			cl := dial(t, startNode(t, Config{Name: "n1", Single: true, Data: data, Memory: spillMemory}))
			err := cl.SetSetting(t.Context(), "state_bytes", 8*spillRoom)
			if (err == nil) != (refusal == "") || (err != nil && !strings.Contains(err.Error(), refusal)) {
				t.Errorf("with the data directory %q: got %v, want %q", data, err, refusal)
			}
		}
	})
}

// A quota that the voters no longer hold raises an alarm and logs an error. Accepting the lower quota ends that.
func TestLoweredQuotaRaisesAnAlarm(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var log logLines
		cfg := Config{Name: "n1", Single: true, Data: t.TempDir(), Memory: spillMemory, Logger: slog.New(slog.NewTextHandler(&log, nil))}
		n := startNode(t, cfg)
		cl := deployTexts(t, n, 8)
		mustForTexts(t, cl, "add", 0, textsPerCall)
		if strings.Contains(log.String(), wire.AlarmQuotaLowered) {
			t.Fatalf("the highest quota has raised the alarm:\n%s", log.String())
		}
		cl.Close()
		stop(t, n)

		cfg.Memory /= 2
		cl = dial(t, startNode(t, cfg))
		awaitAlarm(t, cl, wire.AlarmQuotaLowered, true)
		if want := `level=ERROR msg=alarm node=n1 kind=quota_lowered text="state_bytes is 33554432, but the quota is only`; !strings.Contains(log.String(), want) {
			t.Errorf("the log lacks %s:\n%s", want, log.String())
		}
		status, err := cl.Status(t.Context())
		mustSucceed(t, err)
		mustSucceed(t, cl.SetSetting(t.Context(), "state_bytes", float64(status.State.Quota)))
		awaitAlarm(t, cl, wire.AlarmQuotaLowered, false)
	})
}

// A live query may read more cold data than a call may, because it asks the heap.
func TestLiveQueryReadsColdData(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := startNode(t, Config{Name: "n1", Single: true, Data: t.TempDir(), Memory: spillMemory, Heap: new(fakeHeap)})
		cl := deployTexts(t, n, 8)
		mustSucceed(t, cl.SetSetting(t.Context(), "call_bytes", 1<<20))
		deployNamed(t, cl, "sum.lua", `local S = object "sum"
function S.query:bytes() local n = 0 for _, text in pairs(texts.rows) do n = n + #text end return n end`)
		mustForTexts(t, cl, "add", 0, 5000)
		live, err := cl.Live(t.Context(), client.LiveOptions{Object: "sum", Method: "bytes", MaxStaleness: -1})
		mustSucceed(t, err)
		defer live.Close()
		checkLiveValue(t, live, "5000000")
	})
}

// A short disk refuses a raise, and leaves the quota as it is.
func TestShortDiskOnlyRefusesARaise(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		fs := persist.NewMemFS()
		n := startNode(t, Config{Name: "n1", Single: true, Data: "/data", Memory: spillMemory, FS: fs, segmentBytes: 1 << 20})
		cl := deployTexts(t, n, 6)
		fs.SetSpace(3 * spillRoom)
		time.Sleep(5 * time.Second)
		if u := usageOf(n); u.Quota != 6*spillRoom || u.Lowered != "" {
			t.Errorf("on a short disk, the usage is %+v", u)
		}
		if err := cl.SetSetting(t.Context(), "state_bytes", 7*spillRoom); !strings.Contains(fmt.Sprint(err), "5 times the quota in disk space") {
			t.Errorf("a raise gives %v", err)
		}
		fs.SetSpace(8 * quota.DiskPerByte * spillRoom)
		time.Sleep(5 * time.Second)
		mustSucceed(t, cl.SetSetting(t.Context(), "state_bytes", 7*spillRoom))
	})
}

func usageOf(n *Node) (u luafsm.Usage) {
	onLoop(n, func(l *loop) { u = l.replica.Applied().Usage })
	return u
}

// The history gives way to the scratch file and the snapshots, so it counts as free space.
func TestHistoryRefusesNoRaise(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		const perRoom = quota.DiskPerByte * spillRoom
		fs := persist.NewMemFS()
		n := startNode(t, Config{
			Name: "n1", Single: true, Data: "/data", Memory: spillMemory, FS: fs, segmentBytes: 1 << 20, History: persist.History{Bytes: 1 << 30},
		})
		cl := deployTexts(t, n, 1)
		noise := make([]byte, 100_000)
		for n.dir.PrunableBytes() < perRoom {
			rand.Read(noise)
			_, err := cl.Call(t.Context(), "texts", "ignore", string(noise))
			mustSucceed(t, err)
			time.Sleep(50 * time.Millisecond)
		}
		fs.SetSpace(2*perRoom - spillRoom)
		time.Sleep(5 * time.Second)
		mustSucceed(t, cl.SetSetting(t.Context(), "state_bytes", 3*spillRoom))
	})
}

// A directory in memory is no disk. A state that has spilled there keeps its quota until the cluster is upgraded, and
// from then on its timers wait. They resume once the directory is on a disk.
func TestDirectoryInMemoryIsNoDisk(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		cfg := Config{Name: "n1", Single: true, Data: t.TempDir(), DataInMemory: true, Memory: spillMemory, machineVersion: command.SpillMachineVersion}
		n := startNode(t, cfg)
		cl := deployTexts(t, n, 4)
		mustForTexts(t, cl, "add", 0, 2*textsPerRoom)
		deployNamed(t, cl, "job.lua", `local J = object "job"
function J:init() self.runs = {} after(1, "run") end
function J.replicated:run() self.runs[#self.runs + 1] = ("x"):rep(200) after(1, "run") end
function J.query:count() return #self.runs end`)
		expect := func(when string, rooms int64, grows bool) {
			t.Helper()
			runs := func() any {
				time.Sleep(5 * time.Second)
				v, err := cl.Query(t.Context(), "job", "count")
				return mustSingleValue(t, v, err)
			}
			before, after := runs(), runs()
			if u := usageOf(n); u.Quota != rooms*spillRoom || (after != before) != grows {
				t.Fatalf("%s: the job has run %v times, and then %v; the usage is %+v", when, before, after, u)
			}
		}
		restart := func() {
			cl.Close()
			stop(t, n)
			n = startNode(t, cfg)
			await(t, n)
			cl = dial(t, n)
		}
		expect("before the upgrade", 4, true)
		cfg.machineVersion = 0
		restart()
		expect("after the upgrade", 1, false)
		if lowered := usageOf(n).Lowered; !strings.Contains(lowered, "tmpfs") {
			t.Errorf("the reason is %q", lowered)
		}
		checkText(t, cl, 12)
		cfg.DataInMemory = false
		restart()
		expect("on a disk", 4, true)
	})
}
