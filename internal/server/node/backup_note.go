package node

import (
	"errors"
	"fmt"
	"io/fs"
)

const (
	// backupFile stores the location of the newest scheduled backup that the node has seen in its
	// destination. Nothing else would notice a destination that was lost while the node was down.
	backupFile = "newest-backup"
	// volumeFile stores the file system on which the node last saw a directory with its backups.
	volumeFile = "backup-volume"
	// copiesFile stores the daily, weekly and monthly backups that the node has seen in its destination.
	copiesFile = "kept-backups"
)

// RememberedBackup returns the location that was last passed to RememberBackup, even before a
// restart, or "".
func (n *Node) RememberedBackup() (location string, err error) { return n.readLineNote(backupFile) }

// RememberBackup stores a location in the data directory. It does not wait for the write, and only
// logs a failure.
func (n *Node) RememberBackup(location string) {
	n.writeLineNote(backupFile, location, "could not record the newest backup, so its loss during a restart may go unnoticed")
}

// RememberedVolume is like RememberedBackup, for RememberVolume.
func (n *Node) RememberedVolume() (volume string, err error) { return n.readLineNote(volumeFile) }

// RememberVolume is like RememberBackup, for a description of the backup directory's file system.
func (n *Node) RememberVolume(volume string) {
	n.writeLineNote(volumeFile, volume, "could not record the volume of the backups, so a restart without it may go unnoticed")
}

// RememberedCopies is like RememberedBackup, for RememberCopies.
func (n *Node) RememberedCopies() (line string, err error) { return n.readLineNote(copiesFile) }

// RememberCopies is like RememberBackup, for a description of the daily, weekly and monthly backups.
func (n *Node) RememberCopies(line string) {
	n.writeLineNote(copiesFile, line, "could not record the daily, weekly and monthly backups, so their loss during a restart may go unnoticed")
}

func (n *Node) readLineNote(name string) (line string, err error) {
	content, err := n.dir.ReadNote(name)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err == nil {
		line, err = decodeLineNote(content)
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	return line, nil
}

func (n *Node) writeLineNote(name, line, warning string) {
	n.inbox.do(func(l *loop) { // only the loop knows that the directory is still ours
		if err := l.ownDir().WriteNote(name, []byte(encodeLineNote(line))); err != nil {
			l.log.Warn(warning, "err", err)
		}
	})
}
