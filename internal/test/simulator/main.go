// Command simulator runs whole clusters under injected faults, one per seed, and checks
// their invariants after every event.
//
//	go run ./internal/test/simulator -seed 7 -v      trace one seed
//	go run ./internal/test/simulator -seeds 1000     run many seeds and print statistics
//
// A world is a cluster of one to seven members on one goroutine. It runs the production
// replica, applier, store and state machine, with a driver that does in virtual time what
// internal/server/node does with goroutines, sockets and disks. The seed determines
// everything, so failures are reproducible. docs/internals/EVIDENCE.md lists the checks.
//
// Each seed picks 1 to 7 members, a durability mode, limits and a mix of:
//
//   - lost, duplicated, delayed and reordered messages, and one-way or two-way partitions;
//   - crashes, pauses and power loss; failing, full, lost and corrupted disks; clock skew, drift and jumps;
//   - membership changes, leadership transfers, snapshots, deploys, the expiry of sessions and old files, and
//     permission changes;
//   - faults aimed at one moment: a power failure just after a vote, a leader that is deposed while it and one
//     follower are paused, the partition of a leader that holds a lease, and a snapshot that arrives again
//     after its installation;
//   - a follower's disk put back to an old copy, across terms, under a leader that has its acknowledgements;
//   - unequal election timeouts and, in every eighth seed, round trips of up to 500 ms and links of 10 or 20
//     Mbit/s;
//   - in half of the other seeds, a backup destination that fails, hangs, loses replies and executes requests late, and
//     to which two members may upload at once.
//
// Every second seed also restarts in-memory nodes too quickly for their cluster to survive, with partitions and a
// model of gossip.
//
// Otherwise at most one member at a time has lost acknowledged data. A run fails if too few calls succeed or a
// class of faults is too rare.
//
// Start reading at world.go and member.go. nemesis.go, damage.go and fleet.go inject faults
// and operator actions; aimed.go and lease.go time faults for particular moments.
// check.go names the checks: history.go checks calls and states,
// sessions.go models sessions, logs.go checks logs, votes and disks, and linear.go runs
// porcupine. The counters in stats.go show that rare states were reached. links.go and
// wide.go implement wide-area worlds. restarts.go and newcomer.go add gossip and bootstrap, for
// members that restart without data. backups.go checks the backup destination of
// destination.go, to which uploader.go writes, and backups_spoiled.go has its lasting faults. mutants.go runs mutation tests.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"

	"github.com/syncsh/syncsh/internal/test/mutant"
)

func trace() string { return string(debug.Stack()) }

// gcPercent makes garbage collection less frequent. Worlds are small, and most of their
// allocations are short-lived.
const gcPercent = 400

func main() {
	seed := flag.Uint64("seed", 1, "the first seed")
	seeds := flag.Uint64("seeds", 1, "how many seeds")
	verbose := flag.Bool("v", false, "tell the whole story")
	flag.Parse()
	if err := checkFlags(*seed, *seeds, *verbose); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
	debug.SetGCPercent(gcPercent)
	if done, err := playMutants(*seed, *seeds); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	} else if done {
		return
	}
	if *verbose {
		_, err := playTraced(*seed, func(line string) { fmt.Println(line) })
		if err != nil {
			fmt.Fprintln(os.Stderr, report(*seed, err))
			os.Exit(1)
		}
		return
	}
	failed := 0
	total := playAll(*seed, *seeds, func(seed uint64, err error) bool {
		failed++
		fmt.Fprintln(os.Stderr, report(seed, err))
		return true
	})
	fmt.Print(&total)
	if failed > 0 {
		fmt.Fprintf(os.Stderr, "%d of %d seeds failed\n", failed, *seeds)
		os.Exit(1)
	}
	if err := total.enoughCalls(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// checkFlags rejects a command line that would run less than it says.
func checkFlags(seed, seeds uint64, verbose bool) error {
	switch {
	case flag.NArg() > 0:
		return fmt.Errorf("unexpected argument %q", flag.Arg(0))
	case seeds == 0 || seed+seeds < seed:
		return fmt.Errorf("-seeds %d: no seed would run", seeds)
	case verbose && (seeds > 1 || *mutantNames != ""):
		return errors.New("-v traces one seed, so it can't be combined with -seeds or -mutants")
	case *oneIn < 1 || *oneIn > len(mutant.Names()) || *turn < 0:
		return fmt.Errorf("-one-in %d -turn %d: no bug would be planted", *oneIn, *turn)
	case *oneMutant != "" && *mutantNames != "":
		return errors.New("-mutant and -mutants are mutually exclusive")
	}
	return nil
}

func play(seed uint64) (*world, error) { return end(newWorld(seed, false, nil)) }

// playTraced is like play, but also records a trace.
func playTraced(seed uint64, print func(string)) (*world, error) {
	return end(newWorld(seed, true, print))
}

func end(w *world) (*world, error) {
	err := w.run()
	w.stats.Seeds = 1
	w.stats.Simulated = w.Now
	w.stats.Events = w.Count
	return w, err
}

// playAll runs seeds on all CPUs. It passes each failing seed to the callback, one at a
// time, and stops if the callback returns false.
func playAll(first, seeds uint64, failed func(seed uint64, err error) bool) (total stats) {
	var mu sync.Mutex
	var all sync.WaitGroup
	next, goOn := first, true
	for range runtime.GOMAXPROCS(0) {
		all.Go(func() {
			for {
				mu.Lock()
				seed := next
				next++
				done := !goOn || seed >= first+seeds
				mu.Unlock()
				if done {
					return
				}
				w, err := play(seed)
				mu.Lock()
				total.add(&w.stats)
				if err != nil {
					goOn = failed(seed, err) && goOn
				}
				mu.Unlock()
			}
		})
	}
	all.Wait()
	return total
}

// report describes a failure: the last events, the seed, the commit, the violated property
// and the command that reproduces it.
func report(seed uint64, err error) string {
	events := ""
	if w, again := playTraced(seed, nil); again != nil {
		events = w.lastEvents() + "\n"
	} else {
		events = "the seed did not fail again: it is not all that decides\n"
	}
	return fmt.Sprintf("%sseed %d, commit %s: %v\nreplay: %s", events, seed, commit(), err, replay(seed))
}

// replay returns the command that reruns a seed. playMutants overrides it so that the
// command also names the mutant.
var replay = func(seed uint64) string { return fmt.Sprintf("go run ./internal/test/simulator -seed %d -v", seed) }

// commit returns the source revision. It asks git, because go test and go run do not embed
// it.
func commit() string {
	out, err := exec.Command("git", "describe", "--always", "--dirty", "--abbrev=12").Output()
	if err != nil {
		return "unknown"
	}
	return strings.TrimSpace(string(out))
}
