// Package restore creates a new cluster from the remains of a lost one: a backup (Backup)
// or one member's data directory (Recover). It also verifies both kinds of source.
//
// The new cluster has a new id and one voter, and never reissues a log index, fencing token
// or timer id of the old one; see rebase.go. Package persist writes the files.
package restore

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// Options control how the old state is converted.
type Options struct {
	AfterIndex  uint64     // the new log starts above this index
	ForgetUsers bool       // leave out the users and their credentials
	ResetClock  bool       // if the log clock is ahead, reset it to this host's time
	HoldOverdue bool       // see luafsm.Machine.HoldOverdue
	FS          persist.FS // nil means the OS file system

	IndexMin uint64        // the skip reaches at least this index
	Users    *access.Users // if not nil, they replace the state's users, unless ForgetUsers is set
}

// Result describes a restored cluster.
type Result struct {
	Cluster string
	Node    raft.ID

	Index     raft.Index // last log index of the old state
	Digest    string     // digest of the old state, after ForgetUsers or Users
	NextIndex raft.Index // first index of the new log

	// ClockAhead is how far the old log clock was ahead of this host's clock, or 0 if the
	// difference is negligible.
	ClockAhead time.Duration
	ClockReset bool

	Held luafsm.Held
}

// Backup fills a data directory from a backup file. The node will have the given name and address.
func Backup(file string, target *Target, name, addr string, o Options) (Result, error) {
	self := newMember(name, addr)
	r := rebase{Options: o, result: Result{Cluster: newCluster(), Node: self.ID}}
	options := r.persistOptions()
	options.RestoreBeside = target.kept
	_, err := persist.Restore(file, target.dir, self, r.result.Cluster, options)
	target.filled = err == nil
	return r.result, cmp.Or(err, target.restoreOwner())
}

// Recover makes the node in dir the only voter of a new cluster. It returns the
// subdirectory that holds the old files, and Result.Held. The old argument is the result of inspecting dir,
// or nil to resume an interrupted recovery.
func Recover(dir string, old *persist.Contents, o Options) (replaced string, held luafsm.Held, err error) {
	var self raft.Member
	if old != nil {
		member, _ := old.Configuration().Member(old.Identity.NodeID)
		self = newMember(old.Identity.Name, member.Addr)
	}
	r := rebase{Options: o}
	restoreOwner := keepOwner(dir)
	replaced, err = persist.Recover(dir, self, newCluster(), r.persistOptions())
	return replaced, r.result.Held, cmp.Or(err, restoreOwner())
}

func newMember(name, addr string) raft.Member {
	return raft.Member{ID: raft.ID(random64()), Role: raft.Voter, Name: name, Addr: addr}
}

func newCluster() string { return fmt.Sprintf("%016x%016x", random64(), random64()) }

// random64 returns a random number other than 0.
func random64() uint64 {
	for {
		var b [8]byte
		rand.Read(b[:])
		if v := binary.LittleEndian.Uint64(b[:]); v != 0 {
			return v
		}
	}
}
