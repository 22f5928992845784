package luafsm

import (
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/quota"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// A streak is a run of consecutive commands in the same session. As an optimization, the state
// machine defers updating the session until the streak ends. The test applies the same commands to
// two state machines, and disables the optimization on the second by installing an observer on it
// with Machine.Observe. Both must produce the same results and digests.
func TestStreaksChangeNoResultOrDigest(t *testing.T) {
	effort.Long(t)
	for seed := range uint64(20) {
		makeRig := []func(testing.TB) *rig{newRig, newRigV1}[seed%2]
		deferred, eager := makeRig(t), makeRig(t)
		eager.m.Observe(func(uint64, []byte, *Outcome, Outcome) {})
		var sessions [2]struct{ id, serial, acked uint64 }
		for _, r := range []*rig{deferred, eager} {
			r.mustDeploy("t.lua", sessionScript)
			sessions[0].id = r.openSession()
			sessions[1].id = command.OpenedSession(r.apply(command.AppendOpenOrdered(nil))[0])
		}
		rnd := rand.New(rand.NewPCG(seed, 0))
		for entry := range 40 {
			var cmds [][]byte
			for s := &sessions[0]; len(cmds) < 60; {
				s.serial++
				s.acked = max(s.acked, s.serial-min(s.serial, 1+rnd.Uint64N(uint64(2+8*entry))))
				cmd := sessionCall(s.id, s.serial, s.acked, "t", "inc")
				switch n := rnd.IntN(40); {
				case n < 2:
					s = &sessions[n]
				case n == 2 && len(cmds) > 0:
					cmds = append(cmds, cmd)
					cmd = cmds[len(cmds)-1-rnd.IntN(min(len(cmds), 4))] // retry one of the last four commands
				case n == 3:
					cmds = append(cmds, cmd)
					cmd = command.AppendOpen(nil)
				case n < 8:
					cmd = sessionCall(s.id, s.serial, s.acked, "t", "big", rnd.IntN(100))
				case n == 8 && (s == &sessions[0] || entry > 30):
					cmd = sessionCall(s.id, s.serial, s.acked, "t", "fail")
				}
				cmds = append(cmds, cmd)
			}
			deferred.clock += 400
			eager.clock += 400
			if got, want := deferred.apply(cmds...), eager.apply(cmds...); !reflect.DeepEqual(got, want) {
				t.Fatalf("seed %d, entry %d: results %v, want %v", seed, entry, got, want)
			}
			if deferred.m.Digest() != eager.m.Digest() {
				t.Fatalf("seed %d, entry %d: the digests differ", seed, entry)
			}
		}
	}
}

// A streak holds back large results too. Those that a limit reduces, and the sessions that they evict, are the same
// as if each result were written at once.
func TestStreaksRespectTheLimitsOfResults(t *testing.T) {
	for _, c := range []struct {
		name         string
		quota        float64
		idleSessions int
		sizeMax      int
	}{
		{"one result", 4 << 30, 0, 2 * resultBytesMax},
		{"one session's results", 4 << 30, 0, resultBytesMax},
		{"all results", quota.ShareBaseMin, 0, resultBytesMax},
		{"all sessions", quota.ShareBaseMin, 50, resultBytesMax / 4},
	} {
		deferred, eager := newRig(t), newRig(t)
		eager.m.Observe(func(uint64, []byte, *Outcome, Outcome) {})
		var id uint64
		for _, r := range []*rig{deferred, eager} {
			r.set(command.DerivedQuota, c.quota)
			r.mustDeploy("t.lua", sessionScript)
			for range c.idleSessions + 1 {
				id = r.openSession()
				r.apply(sessionCall(id, command.SessionWindow, 0, "t", "inc")) // widens the ring
			}
		}
		rnd := rand.New(rand.NewPCG(1, 0))
		for entry := range uint64(3) {
			var cmds [][]byte
			for serial := 80*entry + 1; serial <= 80*entry+80; serial++ {
				cmds = append(cmds, sessionCall(id, serial, serial/8, "t", "big", rnd.IntN(c.sizeMax)))
			}
			deferred.apply(cmds...)
			eager.apply(cmds...)
			if deferred.m.Digest() != eager.m.Digest() {
				t.Errorf("at the limit for %s, the digests differ after entry %d", c.name, entry)
				break
			}
		}
	}
}
