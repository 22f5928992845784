package main

import (
	"fmt"
	"reflect"
	"strings"
	"time"
)

// stats counts events, so that the simulator can report rare states that no seed reached.
// In each field's tag, the value is the counter's label and the key is its kind:
//
//   - done: something that was exercised and checked
//   - maybe: like done, but may be 0
//   - fault: a class of fault, or of operator action during faults
//   - injected: a fault that counts once towards faultsMin. This excludes client and
//     operator actions, and errors that also occur in an undisturbed world, such as a disk
//     error during a snapshot.
type stats struct {
	Elections        int `done:"leaders elected"`
	Effects          int `done:"calls that took effect"`
	Starved          int `maybe:"seeds in which few calls took effect"`
	Acknowledged     int `done:"calls acknowledged and checked"`
	Reads            int `done:"linearizable reads checked"`
	LeaseReads       int `done:"reads by lease checked, or by a round instead"`
	BoundedReads     int `done:"bounded reads checked"`
	StaleReads       int `done:"stale reads checked"`
	Histories        int `done:"histories given to porcupine"`
	Undecided        int `maybe:"histories that porcupine did not decide in time"`
	Sessions         int `done:"sessions opened"`
	Repeats          int `done:"further tries of calls in the log"`
	Expired          int `done:"calls of sessions that had expired, in the log"`
	Pushed           int `done:"sessions that ended for their number"`
	PushedCalls      int `done:"calls of these, in the log"`
	Denied           int `done:"commands of users who had not the right, in the log"`
	RemovedUsers     int `done:"users removed"`
	Loads            int `done:"loads committed"`
	WaitingDeploys   int `done:"deploys that had to wait for their indexes"`
	Conversions      int `done:"deploys that switched to a converted table"`
	Duplicates       int `done:"calls and deploys that a unique index refused"`
	Deadlines        int `done:"deadlines of rows fired and checked"`
	HeldReads        int `done:"reads of a loaded object that was held"`
	HeldTimers       int `done:"timers held by a restore, and then released"`
	HeldRows         int `done:"rows held by a restore, and then released"`
	EarlyCommits     int `done:"commits of loads that preceded their skip"`
	Skips            int `done:"entries that skip indexes"`
	NoLeader         int `done:"answers: no leader"`
	Overloaded       int `done:"answers: overloaded"`
	Timeouts         int `done:"answers: timeout"`
	ForwardReplies   int `done:"forwarded requests answered"`
	Snapshots        int `done:"snapshots written"`
	CompactionSteps  int `done:"steps of compactions of the state"`
	Scoutings        int `done:"times that scouts found cold pages"`
	FailedSnapshots  int `done:"snapshots that failed"`
	Installs         int `done:"snapshots installed"`
	FailedInstalls   int `done:"snapshots that could not be installed"`
	Chunks           int `done:"parts of snapshots sent"`
	DroppedTransfers int `done:"snapshot transfers given up"`
	Compactions      int `done:"log compactions"`
	EntryRequests    int `done:"entries requested by followers for their expiry"`
	ExpiredDisks     int `done:"disks of idle members whose old files all expired"`
	Truncations      int `done:"log truncations"`
	Resets           int `done:"logs begun anew behind a snapshot"`
	TornTails        int `done:"torn log tails repaired"`
	Joint            int `done:"joint configurations"`
	RemovedLeaders   int `done:"removals asked for of the leader"`
	RemovedDead      int `done:"removals asked for of members that were down"`
	Refused          int `done:"starts refused because of a flipped bit"`
	Harmless         int `done:"flipped bits that changed nothing that is read"`
	LastHits         int `done:"flipped bits in the last record of a log, refused"`
	StoppedByDisk    int `done:"processes stopped by a disk error"`
	WaitedForSpace   int `done:"members that waited for space on their disk"`
	Held             int `done:"writes that found no space and were held"`
	StoppedByFull    int `maybe:"processes stopped by a full disk"`
	Sent             int `done:"messages sent"`
	CutOff           int `done:"messages stopped by a cut or a dead member"`
	Distrusted       int `done:"starts of members that may have lost entries"`
	TrustedAgain     int `done:"members that were trusted again"`
	Compared         int `done:"digests found equal by the members themselves"`
	AutoReplaced     int `done:"voters replaced by the autopilot"`
	AutoSwapped      int `done:"voters demoted by the autopilot"`
	AutoPromoted     int `done:"voters added by the autopilot"`
	WrongLeaders     int `done:"entries stamped by a leader whose clock is a year ahead"`
	AwaitedPlacement int `done:"seconds waited for the preferred voter to lead"`
	Wide             int `done:"wide-area worlds put under load"`
	SentOnce         int `done:"entries checked to be sent once"`
	ChunksOnce       int `done:"parts of snapshots checked to be sent once"`
	Successions      int `done:"clusters bootstrapped in place of one whose members had all restarted"`
	Withheld         int `done:"bootstraps withheld because a member might be running"`
	Remedies         int `done:"clusters without voters ended as their status advises"`
	Backups          int `done:"backups uploaded"`
	ExpiredBackups   int `done:"expired backups deleted"`
	DeletedPieces    int `done:"pieces of the log merged or pruned"`
	HistoryReads     int `done:"backlogs sought on a member's disk"`
	BackupGaps       int `done:"gaps in the destination reported"`
	RestoredPoints   int `done:"points restored from the destination and checked"`
	Events           int `done:"events"`
	NodeCopies       int `injected:"copies of a node that used the destination"`
	ShortListings    int `injected:"logs whose listings ended early"`
	RefusedReads     int `injected:"reads that the destination refused"`
	RefusedDeletions int `injected:"deletions that the destination refused"`
	Dropped          int `injected:"messages lost"`
	Doubled          int `injected:"messages doubled"`
	Slow             int `injected:"messages delayed for long (and so reordered)"`
	CutsOneWay       int `injected:"links cut one way"`
	CutsBothWays     int `injected:"links cut both ways"`
	Partitions       int `injected:"groups cut off"`
	CutTransfers     int `fault:"snapshot transfers cut in the middle"`
	EchoedTransfers  int `fault:"snapshots delivered again after their installation"`
	LostAnswers      int `fault:"answers lost on the way to the client"`
	Kills            int `injected:"processes killed"`
	PowerFailures    int `injected:"power failures"`
	AllCrashed       int `fault:"power failures of all at once"`
	SomeCrashed      int `fault:"power failures of the leader and others"`
	CrashedInSave    int `fault:"crashes with a write under way"`
	CrashedAfterVote int `fault:"power failures just after a vote"`
	CrashedAtDisk    int `fault:"power failures within a disk operation"`
	CrashedAtBoot    int `fault:"power failures during a start"`
	Stalls           int `injected:"writes that stalled"`
	SlowApplies      int `fault:"appliers that fell behind"`
	FaultyDisks      int `injected:"disks that failed now and then"`
	DiskErrors       int `fault:"disk errors"`
	Full             int `injected:"disks that filled up"`
	Flips            int `injected:"bits flipped at rest"`
	LostDisks        int `injected:"disks lost"`
	RolledBack       int `injected:"disks put back to an earlier copy"`
	RolledBackTerms  int `fault:"disks put back to before the leader's term"`
	Replaced         int `fault:"machines replaced"`
	Forgot           int `injected:"members that forgot everything"`
	Pauses           int `injected:"processes paused"`
	Rivals           int `injected:"leaders that lost all their connections"`
	Traps            int `fault:"leaders kept from hearing of the next one"`
	DeposedPairs     int `fault:"leaders deposed while paused with a follower"`
	Jumps            int `injected:"clock jumps"`
	FailedRequests   int `fault:"requests to the destination that failed"`
	HungRequests     int `fault:"requests to the destination that hung"`
	LostReplies      int `fault:"replies of the destination lost"`
	Transfers        int `fault:"transfers of leadership begun"`
	Added            int `fault:"learners added"`
	Observers        int `fault:"observers added"`
	Promotions       int `fault:"learners promoted"`
	Removed          int `fault:"members removed"`
	Deploys          int `fault:"deploys of changed scripts"`

	Seeds     int
	Simulated time.Duration
	Healed    time.Duration // time from the last fault to convergence
}

// row is a counter with the kind and label from its tag.
type row struct {
	kind, name string
	count      *int
}

func (r row) fault() bool { return r.kind == "fault" || r.kind == "injected" }

func (s *stats) rows() (rows []row) {
	v := reflect.ValueOf(s).Elem()
	for i := range v.NumField() {
		if kind, name, ok := strings.Cut(string(v.Type().Field(i).Tag), ":"); ok {
			rows = append(rows, row{kind, strings.Trim(name, `"`), v.Field(i).Addr().Interface().(*int)})
		}
	}
	return rows
}

func (s *stats) add(o *stats) {
	mine, theirs := s.rows(), o.rows()
	for i := range mine {
		*mine[i].count += *theirs[i].count
	}
	s.Healed += o.Healed
	s.Simulated += o.Simulated
	s.Seeds += o.Seeds
}

// missing returns the labels of required counters that are still 0.
func (s *stats) missing() []string {
	var out []string
	for _, r := range s.rows() {
		if *r.count == 0 && r.kind != "maybe" {
			out = append(out, r.name)
		}
	}
	return out
}

// rareFaults returns the fault classes whose count is below the given number.
func (s *stats) rareFaults(than int) []string {
	var out []string
	for _, r := range s.rows() {
		if r.fault() && *r.count < than {
			out = append(out, fmt.Sprintf("%s (%d)", r.name, *r.count))
		}
	}
	return out
}

func (s *stats) faults() (n int) {
	for _, r := range s.rows() {
		if r.kind == "injected" {
			n += *r.count
		}
	}
	return n
}

// String returns a table of the counters, with the faults last.
func (s *stats) String() string {
	var b strings.Builder
	line := func(name string, v any) { fmt.Fprintf(&b, "%-50s %v\n", name, v) }
	line("seeds", s.Seeds)
	line("simulated hours", fmt.Sprintf("%.1f", s.Simulated.Hours()))
	if s.Seeds > 0 {
		line("from the last fault to agreement, mean", (s.Healed / time.Duration(s.Seeds)).Round(time.Microsecond))
	}
	for _, faults := range []bool{false, true} {
		if faults {
			fmt.Fprintln(&b, "\nfaults by class")
		}
		for _, r := range s.rows() {
			if r.fault() == faults {
				line(r.name, *r.count)
			}
		}
	}
	return b.String()
}
