// Package historytest writes data directories for the tests of package history and its rehearsals.
package historytest

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
	"github.com/syncsh/syncsh/scripts"
)

// Node simulates a node: it applies commands to a state machine and writes them to a data
// directory. It also records the digest of each state, so that tests can check a replay of the
// directory.
type Node struct {
	T        testing.TB
	Dir      *persist.Dir
	Machine  *luafsm.Machine
	Random   *rand.Rand
	Clock    int64
	Digests  map[uint64]luafsm.Digest   // the digest of the state at each index
	OnResult func(i int, result []byte) // an optional hook that receives the result of each committed command
}

// StartTimeMs is the time, in Unix milliseconds, at which a Node's clock starts.
const StartTimeMs = 1_800_000_000_000

func NewNode(t testing.TB, path string, fs persist.FS) *Node {
	return NewSizedNode(t, path, fs, 16<<10)
}

func NewSizedNode(t testing.TB, path string, fs persist.FS, segmentBytes int64) *Node {
	t.Helper()
	w := &Node{T: t, Machine: luafsm.New(luafsm.Options{}), Random: rand.New(rand.NewPCG(1, 2)), Clock: StartTimeMs, Digests: map[uint64]luafsm.Digest{}, OnResult: func(int, []byte) {}}
	var err error
	w.Dir, err = persist.Open(path, persist.Options{FS: fs, SegmentBytes: segmentBytes, History: persist.History{Bytes: 1 << 40}})
	w.Must(err)
	t.Cleanup(func() { w.Dir.Close() })
	w.Must(w.Dir.SetIdentity(persist.Identity{NodeID: 7, Name: "n1", Cluster: strings.Repeat("ab", 16)}))
	_, err = w.Dir.Load()
	w.Must(err)
	return w
}

func (w *Node) Must(err error) {
	w.T.Helper()
	if err != nil {
		w.T.Fatal(err)
	}
}

// Commit stores the given commands as one log entry and applies them. The entry's timestamp is one
// second after that of the previous entry. Commit returns the log index of the last command.
func (w *Node) Commit(cmds ...[]byte) uint64 {
	w.T.Helper()
	w.Clock += 1000
	data := command.AppendBatchHead(nil, command.BatchHead{Clock: w.Clock, Seed: w.Random.Uint64(), Count: len(cmds)})
	for _, c := range cmds {
		data = codec.AppendBytes(data, c)
	}
	e := raft.Entry{Index: w.Machine.Index() + raft.Index(len(cmds)), Term: 1, Span: uint32(len(cmds)), Kind: raft.EntryBatch, Data: data}
	w.Must(w.Dir.Append(raft.Save{HardState: &raft.HardState{Term: 1, Commit: w.Machine.Index()}, Entries: []raft.Entry{e}}))
	w.Must(w.Dir.Flush())
	w.Machine.Apply(e, &luafsm.Results{Each: w.OnResult})
	w.Digests[uint64(e.Index)] = w.Machine.Digest()
	return uint64(e.Index)
}

func Call(object, method string, args ...any) []byte {
	b, err := client.EncodeArgs(args...)
	if err != nil {
		panic(err)
	}
	return command.AppendCall(nil, 0, 0, object, method, b)
}

func (w *Node) Deploy(s ...command.Script) uint64 {
	w.T.Helper()
	return w.Commit(command.AppendDeploy(nil, 0, 0, s))
}

func BuiltIn(t testing.TB, name string) command.Script {
	s, ok := scripts.Get(name + ".lua")
	if !ok {
		t.Fatalf("no %s in the library", name)
	}
	return s
}

// Snapshot takes a snapshot and compacts the log.
func (w *Node) Snapshot() {
	w.T.Helper()
	s, err := w.Dir.CreateSnapshot(w.Machine.Index(), 1, raft.Configuration{})
	w.Must(err)
	v := w.Machine.Publish()
	defer v.Release()
	w.Must(v.Dump(s))
	_, err = s.Finish()
	w.Must(err)
	w.Must(w.Dir.Compact(w.Machine.Index()))
}

func (w *Node) FinishMigrations() {
	for running, _ := w.Machine.Migrations(); running > 0; running, _ = w.Machine.Migrations() {
		w.Commit(command.AppendTick(nil))
	}
}

func Accounts(version int, migrate string) command.Script {
	return command.Script{Name: "acc.lua", Source: fmt.Sprintf(`local A = object("acc", {version = %d, stepwise = true})
function A:init() self.data = {ann = 7, bob = 1} end
function A:migrate(_, i) i = i or 1 %s return i < 4 and i + 1 or nil end
function A.replicated:add(n) self.data.bob = self.data.bob + n return self.data.bob end`, version, migrate)}
}
