package main

import "fmt"

// check names the property that a failure violates. The mutant table prints it.
type check string

const (
	electionSafety   check = "election safety"
	oneVote          check = "one vote a term"
	voteKept         check = "a vote survives a restart"
	logMatching      check = "log matching"
	leaderComplete   check = "leader completeness"
	commitDurable    check = "commit is on a majority of disks"
	commitOwnTerm    check = "a leader commits entries of its own term"
	changesInTurn    check = "one change of members at a time"
	neverBack        check = "commit and term never move back"
	prefixAgrees     check = "applied prefixes agree"
	digestsAgree     check = "digests agree"
	clockForward     check = "log clock never moves back"
	clockSteady      check = "log clock passes as time does"
	snapshotWhole    check = "snapshot has the state and configuration of its index"
	ackSurvives      check = "acknowledged calls survive"
	exactlyOnce      check = "exactly once"
	indexesRight     check = "an index answers as a scan does"
	rowsConverted    check = "a conversion changes each row once, and loses no write"
	deadlinesFire    check = "each deadline fires once"
	holdsLast        check = "nothing that is held fires before its retry"
	loadsWhole       check = "a load brings its timers, at a higher index"
	answersRight     check = "answers"
	linearizable     check = "linearizable reads"
	porcupineSays    check = "porcupine"
	diskTruth        check = "damage is refused, nothing invented"
	oldFilesGo       check = "old files expire on an idle cluster"
	backupIsTrue     check = "every restorable point has the cluster's state"
	backupKept       check = "nothing leaves the destination before it expires"
	backupCatchesUp  check = "the destination catches up after healing"
	startsAgain      check = "a member starts again"
	agreesAfterHeal  check = "leader and agreement after healing"
	autopilotSafe    check = "the autopilot lowers no fault tolerance"
	clockVouched     check = "log clock jumps only to a time that a majority has reached"
	leaderPlaced     check = "the preferred voter leads after healing"
	eachOnce         check = "a healthy link carries each entry once"
	staysLive        check = "a healthy cluster stays live under load"
	neverSplits      check = "no bootstrap while a known member runs"
	bootstrapsAgain  check = "restarted members form a cluster again"
	enoughHappens    check = "enough happens"
	ownInvariant     check = "invariant of the code itself"
	simulatorItself  check = "the simulator itself"
	messagesAccepted check = "no member refuses a member's message"
	noAlarm          check = "no alarm"
)

// failure is a violated property. It stops the simulation.
type failure struct {
	check check
	err   error
}

func (f *failure) Error() string { return fmt.Sprintf("%s: %v", f.check, f.err) }
func (f *failure) Unwrap() error { return f.err }

func (w *world) fail(c check, format string, args ...any) {
	panic(&failure{c, fmt.Errorf(format, args...)})
}
