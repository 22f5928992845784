package signature

import "github.com/syncsh/syncsh/internal/command"

// These estimates bound what Read takes while it runs. Unlike those in size.go, they may change.
const (
	parsedCopies = 4   // of ParsedSize, for the slices' spare capacity and the resolver's tables
	sourceCopies = 2   // of the source, which is split into code and comments
	workBytes    = 200 // for each unit of a linker's work
)

// ReadBytes estimates the memory that Read needs to parse scripts, and frees when it returns.
func ReadBytes(scripts []command.Script) (n int64) {
	for _, script := range scripts {
		n += parsedCopies*ParsedSize(script.Source) + sourceCopies*int64(len(script.Source))
	}
	return n
}

// ReadWithin is like Read, but returns nil if that would take more than bytesMax. It also returns the
// memory of the result.
func ReadWithin(d *command.Description, bytesMax int64) (s *Signatures, bytes int64) {
	left := bytesMax - ReadBytes(d.Scripts)
	if left < 0 {
		return nil, 0
	}
	allowed := int(min(left/workBytes, workMax))
	s, work := read(d, allowed)
	if work > allowed && allowed < workMax { // some types have become "any" for lack of memory
		return nil, 0
	}
	return s, int64(min(work, allowed)) * workBytes
}
