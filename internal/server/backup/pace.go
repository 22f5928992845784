package backup

import "time"

// The types in this file decide when a task may run again. They do no I/O, and their callers pass the time.

const (
	// The backoff after a failed upload.
	uploadRetryMin = 200 * time.Millisecond
	uploadRetryMax = 5 * time.Second
	// tidyRetry is the pause after Tidy has failed.
	tidyRetry = pollMax
	// tidyFailuresMax is the number of failures in a row that raise an alarm. Fewer may be the network's.
	tidyFailuresMax = 3
	// retryMax caps the backoff after failed backups: each attempt may cost a snapshot.
	retryMax = 10 * time.Minute
)

// An uploadPace spaces out the steps of Upload. The zero value allows one at once.
type uploadPace struct {
	next    time.Time
	backoff time.Duration // 0 unless the last request failed
}

func (p *uploadPace) isPaused(now time.Time) bool { return now.Before(p.next) }

func (p *uploadPace) isBackingOff() bool { return p.backoff > 0 }

// succeeded allows the next step at the given time.
func (p *uploadPace) succeeded(next time.Time) { *p = uploadPace{next: next} }

func (p *uploadPace) failed(now time.Time) {
	p.backoff = min(max(2*p.backoff, uploadRetryMin), uploadRetryMax)
	p.next = now.Add(p.backoff)
}

// waitForDisk pauses for about as long as the node has already waited for an entry.
func (p *uploadPace) waitForDisk(now time.Time, waited time.Duration) {
	p.next = now.Add(min(max(waited, WatchEvery), uploadRetryMax))
}

// A tidyPace runs Tidy on request, and again after a failure.
type tidyPace struct {
	isWanted bool
	next     time.Time
	unmerged int // pieces uploaded since Tidy last began
}

func (p *tidyPace) isDue(now time.Time) bool { return p.isWanted && !now.Before(p.next) }

// want asks for Tidy once its pause has ended.
func (p *tidyPace) want() { p.isWanted = true }

func (p *tidyPace) endPause() { p.next = time.Time{} }

func (p *tidyPace) notePiece() {
	p.unmerged++
	if p.unmerged >= tidyAfter {
		p.want()
	}
}

func (p *tidyPace) begin() {
	p.isWanted = false
	p.unmerged = 0
}

// failed asks for a retry after a pause, unless Tidy has been requested meanwhile.
func (p *tidyPace) failed(now time.Time) {
	if !p.isWanted {
		p.want()
		p.next = now.Add(tidyRetry)
	}
}

// A backupPace spaces out the attempts of BackUp that the interval does not ask for.
type backupPace struct {
	backoff time.Duration // 0 unless the last attempt failed
	retryAt time.Time
	rebase  pause // after a backup that the log needed
}

func (p *backupPace) isPaused(now time.Time) bool { return now.Before(p.retryAt) }

func (p *backupPace) isRetrying() bool { return p.backoff > 0 }

// failed doubles the backoff, within the given bounds and retryMax.
func (p *backupPace) failed(now time.Time, least, most time.Duration) {
	p.backoff = min(max(2*p.backoff, least), most, retryMax)
	p.retryAt = now.Add(p.backoff)
}

func (p *backupPace) endRetries() {
	p.backoff = 0
	p.retryAt = time.Time{}
}

// retryNow ends the pauses after a failure, but not the backoff.
func (p *backupPace) retryNow() {
	if p.isRetrying() {
		p.retryAt = time.Time{}
		p.rebase = pause{}
	}
}

// refusalPatience is how long a store may refuse the end of the log before a new log begins. Nothing is uploaded meanwhile.
const refusalPatience = 30 * time.Second

// A refusalStreak tells a refusal that lasts from one that passes.
type refusalStreak struct{ first, last time.Time }

// note adds a refusal, and reports whether the streak has exhausted refusalPatience.
func (s *refusalStreak) note(now time.Time) (isLasting bool) {
	if now.Sub(s.last) > calmAfter {
		s.first = now
	}
	s.last = now
	return now.Sub(s.first) >= refusalPatience
}

// A pause spaces out an expensive remedy while it is needed again and again.
type pause struct {
	began  time.Time
	length time.Duration
}

const (
	pauseMin = time.Second
	// calmAfter is how long a remedy must have lasted for the next pause to be the shortest again.
	calmAfter = 5 * time.Minute
)

func (p *pause) isOver(now time.Time) bool { return now.Sub(p.began) >= p.length }

// begin starts a pause that is twice as long as the last one, up to a limit.
func (p *pause) begin(now time.Time, limit time.Duration) {
	if now.Sub(p.began) > p.length+calmAfter {
		p.length = 0
	}
	p.began = now
	p.length = min(max(2*p.length, pauseMin), limit)
}
