package luafsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/quota"
)

const flood = `local F = object "flood"
function F:init() self.n = 0 end
function F.replicated:count() self.n = self.n + 1 return self.n end
function F.replicated:text(n) return ("x"):rep(n) end
function F.replicated:tell(times, n) for i = 1, times do emit("t", ("x"):rep(n)) end end
function F.replicated:later(n) after(0, "fail", ("x"):rep(n)) end
function F.replicated:fail() error("no") end
function F.query:build(n) local t = {} for i = 1, n do t[i] = ("x"):rep(100000) end return #t end`

// smallRig returns a rig with the smallest possible memory limits for sessions, events and the
// like. Those limits are computed as fractions of the state quota, so smallRig sets the quota very
// low.
func smallRig(t *testing.T) *rig {
	r := newRig(t)
	r.mustDeploy("flood.lua", flood)
	r.set(command.DerivedQuota, quota.ShareBaseMin)
	return r
}

// checkPoolAtLimit checks that the named memory pool, such as "sessions" or "events", has filled up
// and stayed within its limit. As evidence that it filled up, the pool must be at least half full
// and must have evicted something.
func (r *rig) checkPoolAtLimit(name string) {
	r.t.Helper()
	pools := r.m.Memory().Holders
	pool := pools[slices.IndexFunc(pools, func(h Holder) bool { return h.Name == name })]
	if pool.Bytes > pool.Limit || pool.Bytes < pool.Limit/2 || pool.Shed == 0 {
		r.t.Fatalf("%+v", pool)
	}
}

func TestSmallResultsAreBounded(t *testing.T) {
	r := smallRig(t)
	const clients, window = 70, 1024
	var first, last uint64
	for c := range clients {
		r.clock += 1000
		last = r.openSession()
		if c == 0 {
			first = last
		}
		// Use the highest sequence number that a new session accepts. This makes the session's
		// buffer of cached results grow to its full size.
		r.apply(sessionCall(last, window, 0, "flood", "count"))
	}
	r.checkPoolAtLimit("sessions")
	if res := r.apply(sessionCall(first, window, 0, "flood", "count"))[0]; res.Code != command.CodeSession {
		t.Errorf("a retry in an evicted session: %s", show(res))
	}
	if got := show(r.apply(sessionCall(last, window, 0, "flood", "count"))[0]); got != fmt.Sprint(clients) {
		t.Errorf("a retry in the newest session: %s", got)
	}
}

// A session caches the result of each call, so that a retry can get the same result. Once the
// memory for that is full, a further large result is not cached. A retry of that call must get
// CodeHappened, which says that the call was executed. Results that are already cached must be
// kept.
func TestLargeResultsAreBounded(t *testing.T) {
	r := smallRig(t)
	var ids []uint64
	for range 100 {
		ids = append(ids, r.openSession())
		r.apply(sessionCall(ids[len(ids)-1], 1, 0, "flood", "text", 60_000))
	}
	retries := r.apply(sessionCall(ids[0], 1, 0, "flood", "text", 60_000), sessionCall(ids[99], 1, 0, "flood", "text", 60_000))
	if retries[0].Code != command.CodeOK || retries[1].Code != command.CodeHappened {
		t.Errorf("retries of the first and the last call: %v, %v", retries[0].Code, retries[1].Code)
	}
}

func TestEventsAreBoundedInBytes(t *testing.T) {
	r := smallRig(t)
	for range 30 {
		r.call("flood", "tell", 1000, 1)
	}
	r.checkPoolAtLimit("events")
	r.call("flood", "tell", 10, 60_000) // each large event evicts hundreds of small ones
	r.checkPoolAtLimit("events")
}

func TestFailedTimersAreBoundedInBytesAtVersion14(t *testing.T) {
	r := rigAt(t, evictingVersion)
	r.mustDeploy("flood.lua", flood)
	r.set(command.DerivedQuota, quota.ShareBaseMin)
	r.set(settingQuota, 1<<20) // leaves nothing to borrow
	for range 20 {
		r.call("flood", "later", 100_000)
		r.apply(command.AppendTick(nil))
	}
	r.checkPoolAtLimit("failed_timers")
}

func TestCallLimitsFollowTheQuota(t *testing.T) {
	r := smallRig(t)
	r.set("state_bytes", 100_000)
	if res := r.call("flood", "text", 5<<20); !strings.Contains(res.Message, "message_bytes") {
		t.Errorf("a result above an eighth of the quota: %.100s", show(res))
	}
	r.set("message_bytes", 64<<20)
	r.m = restored(t, r.m)
	if m := r.m.Memory(); m.MessageBytes != 64<<20 || m.CallBytes != quota.ShareBaseMin/4 {
		t.Errorf("message_bytes %d, call_bytes %d", m.MessageBytes, m.CallBytes)
	}
}

func TestUpgradeKeepsCallLimits(t *testing.T) {
	for _, c := range []struct {
		name        string
		r           *rig
		deployFirst bool // whether the script is deployed before the upgrade
		want        command.Code
	}{
		{"from version 1", newRigV1(t), true, command.CodeOK},
		{"from version 2", rigAt(t, 2), true, command.CodeOK},
		{"from version 2 without scripts", rigAt(t, 2), false, command.CodeOK},
		{"a new cluster", newRigV1(t), false, command.CodeBudget},
	} {
		r := c.r
		if c.deployFirst {
			r.mustDeploy("flood.lua", flood)
		}
		r.apply(command.AppendUpgrade(nil, 15)) // in later versions, less memory lowers call_bytes
		r.mustDeploy("flood.lua", flood)
		r.set(command.DerivedQuota, quota.ShareBaseMin)
		r.apply(command.AppendUpgrade(nil, MachineVersion))
		r.m = restored(t, r.m)
		// Return a 9 MiB string. This must fail on a new cluster, whose default limits are lower.
		// It must succeed on an upgraded cluster, which keeps the limits that it had before the
		// upgrade.
		if res := r.call("flood", "text", 9<<20); res.Code != c.want {
			t.Errorf("%s: %.100s, want %v", c.name, show(res), c.want)
		}
	}
	r := rigAt(t, 2)
	r.set("call_bytes", 1<<20)
	r.apply(command.AppendUpgrade(nil, MachineVersion))
	if got := r.m.Memory().CallBytes; got != 1<<20 {
		t.Errorf("the upgrade changed call_bytes to %d", got)
	}
}

func TestExplainBorrowsItsMemory(t *testing.T) {
	v := smallRig(t).m.Publish()
	defer v.Release()
	borrowed := 0
	q := Querier{Lend: func(n int) error { borrowed += n; return nil }}
	if res := decodeResult(t, q.Query(v, command.AppendExplain(nil, "flood", "text", args(2<<20)), nil)); res.Code != command.CodeOK || borrowed < 1<<20 {
		t.Errorf("borrowed %d bytes: %.100s", borrowed, show(res))
	}
}

func TestQueriesBorrowTheirMemory(t *testing.T) {
	r := smallRig(t)
	v := r.m.Publish()
	defer v.Release()
	for _, c := range []struct {
		strings, room int
		want          command.Code
	}{{1, 0, command.CodeOK}, {20, 6 << 20, command.CodeOK}, {20, 1 << 20, command.CodeOverloaded}, {100, 1 << 30, command.CodeBudget}} {
		q := Querier{Lend: func(n int) error {
			if c.room -= n; c.room < 0 {
				return &command.Error{Code: command.CodeOverloaded}
			}
			return nil
		}}
		if res := decodeResult(t, q.Query(v, command.AppendQuery(nil, "flood", "build", args(c.strings)), nil)); res.Code != c.want {
			t.Errorf("%d strings: %s, want %v", c.strings, show(res), c.want)
		}
	}
}
