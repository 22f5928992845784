package main

import (
	"fmt"
	"strings"

	"github.com/syncsh/syncsh/internal/server/backup"
)

// A storedBackup is a backup that has been sent to the destination, even if it never arrived or has gone since.
type storedBackup struct {
	name, time string
	index      uint64
	readers    map[*runner]bool // those that have received it
}

func (b *backups) storedBackup(name string) *storedBackup {
	for _, s := range b.sent {
		if s.name == name {
			return s
		}
	}
	return nil
}

func (b *backups) noteSent(name string) {
	if !strings.HasSuffix(name, backup.Suffix) {
		return
	}
	if b.storedBackup(name) != nil {
		return
	}
	fields := strings.Split(name, "-")
	s := &storedBackup{name: name, time: fields[1], readers: map[*runner]bool{}}
	fmt.Sscanf(fields[3], "%d", &s.index)
	b.sent = append(b.sent, s)
	b.w.stats.Backups++
}

func (b *backups) noteRead(r *runner, name string) {
	if s := b.storedBackup(name); s != nil {
		s.readers[r] = true
	}
}

// checkDeletion checks a member's request to delete a file, unless that is no backup.
// Enough later backups must displace it, and the member must have read one of those.
func (b *backups) checkDeletion(r *runner, name string) {
	doomed := b.storedBackup(name)
	if doomed == nil || r.isCopy || r.ended {
		return
	}
	if r.undecided {
		b.w.fail(backupKept, "%s deletes %s while the voters' states are undecided", r.name, name)
	}
	later, verified := 0, false
	for _, s := range b.sent {
		if s != doomed && (s.index >= doomed.index || s.time >= doomed.time) {
			later++
			verified = verified || s.readers[r]
		}
	}
	if later < b.w.profile.BackupKeep || !verified {
		b.w.fail(backupKept, "%s deletes %s, which has %d successors; it has verified one of them: %t", r.name, name, later, verified)
	}
	b.w.stats.ExpiredBackups++
}
