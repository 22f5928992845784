package node

import (
	"errors"
	"fmt"
	"io/fs"
)

// backupFile stores the location of the newest scheduled backup that the node has seen in its
// destination. Nothing else would notice a destination that was lost while the node was down.
const backupFile = "newest-backup"

// RememberedBackup returns the location that was last passed to RememberBackup, even before a
// restart, or "".
func (n *Node) RememberedBackup() (location string, err error) {
	content, err := n.dir.ReadNote(backupFile)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err == nil {
		location, err = decodeLineNote(content)
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w", backupFile, err)
	}
	return location, nil
}

// RememberBackup stores a location in the data directory. It does not wait for the write, and only
// logs a failure.
func (n *Node) RememberBackup(location string) {
	n.inbox.do(func(l *loop) { // only the loop knows that the directory is still ours
		if err := l.ownDir().WriteNote(backupFile, []byte(encodeLineNote(location))); err != nil {
			l.log.Warn("could not record the newest backup, so its loss during a restart may go unnoticed", "err", err)
		}
	})
}
