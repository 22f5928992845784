package main

import (
	"errors"
	"os"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
)

const (
	// With seedsThorough seeds from the first on, every situation that stats.go counts must occur, unless it is marked
	// as optional. Each class of fault must be injected once for every seedsPerFault seeds.
	seedsThorough = 300
	seedsPerFault = 20
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(gcPercent)
	os.Exit(m.Run())
}

// TestSeeds runs the simulator with consecutive seeds, by default from 1 on.
func TestSeeds(t *testing.T) {
	seeds := uint64(effort.Seeds(12, 40, 400))
	total := playAll(uint64(max(effort.FirstSeed(), 1)), seeds, func(seed uint64, err error) bool {
		t.Error(report(seed, err))
		return true
	})
	t.Logf("\n%v", &total)
	if err := total.enoughCalls(); err != nil {
		t.Error(err)
	}
	if seeds < seedsThorough || effort.FirstSeed() > 1 {
		return
	}
	if missing := total.missing(); len(missing) > 0 {
		t.Errorf("never happened in %d seeds: %s", seeds, strings.Join(missing, ", "))
	}
	least := int(seeds / seedsPerFault)
	if rare := total.rareFaults(least); len(rare) > 0 {
		t.Errorf("less than %d times in %d seeds: %s", least, seeds, strings.Join(rare, ", "))
	}
}

// In this seed, a paused leader counts an acknowledgement just after its sender has got its real disk back, and
// before that member has started. The entry is on that disk, though not on the copy that the member last ran on.
func TestReturnedDiskCountsForACommit(t *testing.T) {
	effort.Long(t)
	const seed = 170617
	if _, err := play(seed); err != nil {
		t.Error(report(seed, err))
	}
}

// In this seed, the first deploy reaches a leader that has no recent version report from a restarted member.
func TestFirstDeployWaitsForARestartedMember(t *testing.T) {
	effort.Long(t)
	const seed = 950717
	if _, err := play(seed); err != nil {
		t.Error(report(seed, err))
	}
}

// In this seed, three members need a snapshot after the last fault, and each return of one moves the lead.
func TestTransfersAfterTheLastFault(t *testing.T) {
	effort.Long(t)
	const seed = 53000623
	if _, err := play(seed); err != nil {
		t.Error(report(seed, err))
	}
}

// This seed has a single voter that doesn't sync, which the simulator spares every power failure.
func TestLoneVoterMeetsEnoughFaults(t *testing.T) {
	effort.Long(t)
	const seed = 850859393
	if _, err := play(seed); err != nil {
		t.Error(report(seed, err))
	}
}

// In this seed, the preferred voter has a slow clock, and its entries stall just before the last fault.
func TestStalledLeaderLeadsAgain(t *testing.T) {
	effort.Long(t)
	const seed = 53055612
	if _, err := play(seed); err != nil {
		t.Error(report(seed, err))
	}
}

// In the first and third seed, a second uploader continues from a backup that the leader then fails to read back.
// In the second, a slow upload stores a piece after it has expired, and the cluster stays idle.
func TestLateRequestsOfTwoUploaders(t *testing.T) {
	effort.Long(t)
	for _, seed := range []uint64{5000221, 5000242, 7000153} {
		if _, err := play(seed); err != nil {
			t.Error(report(seed, err))
		}
	}
}

// A node leads again while it is still verifying its backup, and another node has stored a later one meanwhile.
func TestSlowVerificationKeepsTheLog(t *testing.T) {
	effort.Long(t)
	const seed = 7000274
	if _, err := play(seed); err != nil {
		t.Error(report(seed, err))
	}
}

// Failures must be reproducible, so two runs with the same seed must produce the same trace of
// events. The function playTraced runs a seed and records its trace. A run by the function play, which
// records no trace, must have the same number of events and reach the same log index.
func TestSameSeedGivesSameTrace(t *testing.T) {
	effort.Long(t)
	for seed := uint64(1); seed <= effort.Pick[uint64](1, 3, 6); seed++ {
		a, err := playTraced(seed, nil)
		if err != nil {
			t.Fatal(report(seed, err))
		}
		b, _ := playTraced(seed, nil)
		c, _ := play(seed)
		if a.hash != b.hash || a.Count != b.Count || a.Count != c.Count || a.history.top() != c.history.top() {
			t.Errorf("seed %d: stories %x and %x; %d, %d and %d events, %d and %d indexes", seed, a.hash, b.hash, a.Count, b.Count, c.Count,
				a.history.top(), c.history.top())
		}
	}
}

// Harsh faults may starve a seed now and then, but not many of a run's seeds.
func TestFewSeedsMayStarve(t *testing.T) {
	for _, c := range []struct {
		total stats
		want  bool
	}{
		{stats{Seeds: 12, Effects: 5000, Starved: 1}, true},
		{stats{Seeds: 12, Effects: 5000, Starved: 2}, false},
		{stats{Seeds: 300, Effects: 5000, Starved: 4}, true},
		{stats{Seeds: 1, Effects: 17, Starved: 1}, false},
	} {
		if err := c.total.enoughCalls(); (err == nil) != c.want {
			t.Errorf("%d calls, and %d of %d seeds starved: got %v, want success %v", c.total.Effects, c.total.Starved, c.total.Seeds, err, c.want)
		}
	}
}

// A simulation proves nothing if it injects no faults or commits almost no calls. The simulator
// must therefore report such a run as a failure.
func TestTrivialRunsFail(t *testing.T) {
	effort.Long(t)
	disableFaults := func(p *profile) {
		p.CrashEvery, p.CutEvery, p.PauseEvery, p.JumpEvery, p.DiskEvery, p.FullEvery, p.DamageEvery, p.RivalEvery, p.TrapEvery = 0, 0, 0, 0, 0, 0, 0, 0, 0
		p.DeposeEvery, p.RollbackEvery, p.EchoSnapshots = 0, 0, 0
		p.Drop, p.Double, p.Slow, p.VoteCrash, p.CutSnapshots, p.Stall, p.SaveCrash = 0, 0, 0, 0, 0, 0, 0
	}
	dropAllMessages := func(p *profile) { p.Drop = 1 } // no peer message is delivered
	for _, c := range []struct {
		modify      func(*profile)
		wantMessage string
	}{{disableFaults, "faults were injected"}, {dropAllMessages, "calls took effect"}} {
		for seed, runs := uint64(1), 0; runs < effort.Pick(1, 2, 10); seed++ {
			w := newWorld(seed, false, nil)
			// Skip clusters with a single voter, which make progress even if all messages are
			// dropped, and those with a backup destination, whose first faults are scheduled already.
			if w.profile.Voters == 1 || w.backups != nil {
				continue
			}
			runs++
			c.modify(&w.profile)
			_, err := end(w)
			if err == nil {
				err = w.stats.enoughCalls()
			}
			if c.wantMessage == "calls took effect" && w.stats.Starved != 1 {
				t.Errorf("seed %d does not count as starved", seed)
			}
			var f *failure
			if !errors.As(err, &f) || f.check != enoughHappens || !strings.Contains(err.Error(), c.wantMessage) {
				t.Errorf("seed %d, of which is to be said that too few %s: %v", seed, c.wantMessage, err)
			}
		}
	}
}
