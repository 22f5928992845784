package release

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
	"github.com/syncsh/syncsh/scripts"
)

// The built-in objects in a past release's backup can be loaded into a new cluster, with their timers.
func TestBackupLoads(t *testing.T) {
	effort.Long(t)
	eachRelease(t, func(t *testing.T, fixtures string) {
		open := func() *persist.SnapshotReader {
			r := must(persist.OpenSnapshotFile(filepath.Join(fixtures, "backup.snap"), nil))
			t.Cleanup(func() { r.Close() })
			return r
		}
		old, m := must(luafsm.Restore(open(), luafsm.Options{})), luafsm.NewCurrent(luafsm.Options{})
		apply := func(cmd []byte) {
			var results luafsm.Results
			m.Apply(raft.Entry{Index: m.Index() + 1, Span: 1, Kind: raft.EntryBatch, Data: command.AppendBatch(nil, command.BatchHead{}, cmd)}, &results)
			must(command.ParseResult(results.At(0)))
		}
		var pages luafsm.PageList
		plan, err := luafsm.Extract(open(), []string{"visits", "kv", "list", "lock", "lease", "queue"}, luafsm.Options{}, &pages)
		if err != nil {
			t.Fatal(err)
		}
		plan.Replace = true
		apply(command.AppendDeploy(nil, 0, 0, scripts.All()))
		apply(command.AppendLoadBegin(nil, 1, plan))
		m.Apply(raft.Entry{Index: m.IndexFloor(), Span: uint32(m.IndexFloor() - m.Index()), Kind: raft.EntryNoop}, nil)
		for i, page := range pages {
			apply(command.AppendLoadPage(nil, 1, uint64(i+1), page))
		}
		apply(command.AppendLoadCommit(nil, 1, plan.Names()))

		contents := func(m *luafsm.Machine, object string) string {
			encoded := must(command.ParseResult(luafsm.NewQuerier().Query(m.Publish(), command.AppendGet(nil, object, nil), nil))).Values
			state := must(client.DecodeValues(encoded))[0]
			if object == "queue" { // the load migrates its defaults
				delete(state.(map[string]any), "options")
				delete(state.(map[string]any), "dead_is_default")
			}
			text := fmt.Sprintf("%#v", state)
			for _, id := range m.TimerIDs() {
				if timer, _ := m.Timer(id); timer.Object == object {
					text += fmt.Sprintf(", at %d %s(%q)", timer.Due, timer.Method, timer.Args)
				}
			}
			return text
		}
		for _, name := range plan.Names() {
			if got, want := contents(m, name), contents(old, name); got != want {
				t.Errorf("%s: got %s, want %s", name, got, want)
			}
		}
		if len(m.TimerIDs()) == 0 {
			t.Error("no timer was loaded")
		}
	})
}
