package node

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/syncsh/syncsh/persist"
)

// DefaultHistory is the retention of a node with Config.HistoryByDefault.
var DefaultHistory = persist.History{Age: 7 * 24 * time.Hour, Bytes: 2e9}

// historyFile is the note that holds the retention that was last set. It is absent while the default applies.
const historyFile = "history-limits"

func encodeHistoryNote(h persist.History) string {
	return encodeLineNote(fmt.Sprintf("%d %d", h.Age, h.Bytes))
}

func decodeHistoryNote(content []byte) (h persist.History, err error) {
	line, err := decodeLineNote(content)
	if err == nil {
		_, err = fmt.Sscanf(line, "%d %d", &h.Age, &h.Bytes)
	}
	return h, err
}

// protectHistory keeps one start without the option from pruning a longer history. It records a
// retention that is set, and refuses the default if that would delete what the recorded one keeps.
func (n *Node) protectHistory() error {
	if n.cfg.History == (persist.History{}) { // nothing is pruned, so the note stays true
		return nil
	}
	content, err := n.dir.ReadNote(historyFile)
	if !n.cfg.HistoryByDefault {
		if note := encodeHistoryNote(n.cfg.History); note != string(content) {
			if err := n.dir.WriteNote(historyFile, []byte(note)); err != nil { // a full disk must not prevent a start
				n.log.Warn("could not record the history's limits, so a start without them would prune it", "err", err)
			}
		}
		return nil
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	last, _ := decodeHistoryNote(content) // the zero value of an unreadable note keeps everything
	if n.dir.HistoryBeyond(n.cfg.History) > n.dir.HistoryBeyond(last) {
		return badConfig("History", "%s has more history than the default of 7d,2GB, which would delete the rest; set %s as before, or once to 7d,2GB",
			n.cfg.Data, n.cfg.Names.History)
	}
	return n.dir.RemoveNote(historyFile)
}
