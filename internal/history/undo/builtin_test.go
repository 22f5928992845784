package undo

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/builtin"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
	"github.com/syncsh/syncsh/scripts"
)

// replayOf returns a replay that can only answer questions about a machine's objects.
func replayOf(m *luafsm.Machine) *Replay {
	return &Replay{mistake: new(Mistake), actual: luafsm.NewTracer(m), builtIns: map[string]builtin.Object{}}
}

func replayWithScripts(t *testing.T, deployed ...command.Script) *Replay {
	m := luafsm.NewCurrent(luafsm.Options{})
	data := command.AppendBatch(nil, command.BatchHead{}, command.AppendDeploy(nil, 0, 0, deployed))
	var results luafsm.Results
	m.Apply(raft.Entry{Index: m.Index() + 1, Span: 1, Kind: raft.EntryBatch, Data: data}, &results)
	if _, err := command.ParseResult(results.At(0)); err != nil {
		t.Fatal(err)
	}
	return replayOf(m)
}

func TestBuiltInObjectsOfEveryReleaseAreRecognized(t *testing.T) {
	effort.Long(t)
	replays := map[string]*Replay{"this build": replayWithScripts(t, scripts.All()...)}
	backups, _ := filepath.Glob("../../test/release/testdata/*/backup.snap")
	if len(backups) == 0 {
		t.Fatal("found no release's backup")
	}
	for _, backup := range backups {
		snapshot, err := persist.OpenSnapshotFile(backup, nil)
		if err != nil {
			t.Fatal(err)
		}
		m, err := luafsm.Restore(snapshot, luafsm.Options{})
		snapshot.Close()
		if err != nil {
			t.Fatal(err)
		}
		replays[backup] = replayOf(m)
	}
	for release, r := range replays {
		for _, script := range scripts.All() {
			name := strings.TrimSuffix(script.Name, ".lua")
			if got := r.builtIn(name).Name; got != name {
				t.Errorf("%s: %s is recognized as %q", release, name, got)
			}
		}
	}
}

// An edited copy of a built-in object counts as built in. An application's own object of that name doesn't.
func TestNamesakesOfBuiltInObjects(t *testing.T) {
	for _, c := range []struct{ object, methods, want string }{
		{"kv", "get keys len pop set append", "kv"},
		{"kv", "get set put range", ""},
		{"registry", "expire find get register remove renew", ""},
		{"cache", "get keys len pop set swap", ""},
	} {
		source := fmt.Sprintf("local O = object %q\n", c.object)
		for method := range strings.FieldsSeq(c.methods) {
			source += "function O.replicated:" + method + "() end\n"
		}
		r := replayWithScripts(t, command.Script{Name: c.object + ".lua", Source: source})
		if got := r.builtIn(c.object).Name; got != c.want {
			t.Errorf("%s with %s is recognized as %q, expected %q", c.object, c.methods, got, c.want)
		}
	}
}
