package history

import "github.com/syncsh/syncsh/raft"

// These serve the tests that also rehearse, which can't be in this package.
var (
	OpenForTest  = open
	BlameIndexes = blameIndexes
)

// Starts returns the index before each segment of the log.
func (p *Past) Starts() []raft.Index { return p.files.Starts() }
