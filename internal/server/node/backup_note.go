package node

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"strings"
)

// backupFile stores the location of the newest scheduled backup that the node has seen in its
// destination. Nothing else would notice a destination that was lost while the node was down.
const backupFile = "newest-backup"

func encodeBackupNote(location string) string {
	return fmt.Sprintf("%08x %s\n", crc32.ChecksumIEEE([]byte(location)), location)
}

func decodeBackupNote(content []byte) (location string, err error) {
	_, location, _ = strings.Cut(strings.TrimSuffix(string(content), "\n"), " ")
	if encodeBackupNote(location) != string(content) {
		return "", errors.New("checksum mismatch")
	}
	return location, nil
}

// RememberedBackup returns the location that was last passed to RememberBackup, even before a
// restart, or "".
func (n *Node) RememberedBackup() (location string, err error) {
	content, err := n.dir.ReadNote(backupFile)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err == nil {
		location, err = decodeBackupNote(content)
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
		if err := l.ownDir().WriteNote(backupFile, []byte(encodeBackupNote(location))); err != nil {
			l.log.Warn("could not record the newest backup, so its loss during a restart may go unnoticed", "err", err)
		}
	})
}
