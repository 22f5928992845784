package wholefile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"
)

// A lock is held only while a small file is rewritten, so Lock polls for it, and not for long.
const (
	lockTimeout = 30 * time.Second
	lockPoll    = 10 * time.Millisecond
)

// Lock keeps other commands from rewriting a file until unlock is called. It creates FILE.lock,
// because a lock on the file itself would be lost when the file is replaced.
func Lock(file string) (unlock func(), err error) {
	lock := file + ".lock"
	for deadline := time.Now().Add(lockTimeout); time.Now().Before(deadline); time.Sleep(lockPoll) {
		switch err := Create(lock, nil, 0o600); {
		case err == nil:
			return func() { os.Remove(lock) }, nil
		case !errors.Is(err, fs.ErrExist):
			return nil, err
		}
	}
	return nil, fmt.Errorf("another command is changing %s; if none is, delete %s", file, lock)
}
