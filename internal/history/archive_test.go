package history

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/history/historytest"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/luafsm"
)

var update = flag.Bool("update", false, "write a new archive to testdata, beside those of older builds")

// mixedScript is a script that uses many of the state machine's features.
const mixedScript = `local Mixed = object "mixed"
function Mixed:init() self.list, self.names, self.sum = {}, {}, 0 end
function Mixed.replicated:add(name, x)
  local v = math.sin(x) * math.exp(x / 100) + random() + math.fmod(x, 7) ^ 0.5
  self.list[#self.list + 1] = string.format("%s %.6g %q", name:upper(), v, name:rep(3, "-"))
  if #self.list > 40 then table.remove(self.list, random(#self.list)) end
  table.sort(self.list)
  self.names[name] = {at = now(), index = index(), who = caller(), v}
  self.sum = self.sum + v
  emit("added", name, v, {x, x / 3})
  if random(3) == 1 then after(random(5), "drop", name) end
  if random(9) == 1 then error({code = "odd", x = x}) end
  return v, #self.list
end
function Mixed.replicated:drop(name)
  self.names[name] = nil
  local ok, why = pcall(function() error("caught " .. name) end)
  self.last = tostring(ok) .. why:gsub("%d+", function(n) return n + 1 end)
end
`

// Each archive in testdata is a recorded data directory, together with the state digests that were
// computed when it was recorded. Every build must get the same digests when it replays the archive.
// A change to the state machine's semantics therefore requires a new state machine version, and a
// new archive next to the old ones.
func TestArchivesReplayIdentically(t *testing.T) {
	effort.Long(t)
	if *update {
		writeArchive(t, filepath.Join("testdata", fmt.Sprintf("machine-%d", luafsm.MachineVersion)))
	}
	archives, err := filepath.Glob("testdata/machine-*")
	if err != nil || len(archives) == 0 {
		t.Fatalf("no archives: %v", err)
	}
	for _, dir := range archives {
		p := open(t, dir, nil)
		text, err := os.ReadFile(filepath.Join(dir, "digests"))
		if err != nil {
			t.Fatal(err)
		}
		n := 0
		for line := range bytes.Lines(text) {
			var index uint64
			var want string
			if _, err := fmt.Sscan(string(line), &index, &want); err != nil {
				t.Fatal(err)
			}
			m, err := p.At(context.Background(), index)
			if err != nil {
				t.Fatalf("%s at %d: %v", dir, index, err)
			}
			if got := m.Digest().String(); got != want {
				t.Fatalf("%s at %d: digest %s, it was %s: the machine's semantics have changed, which needs a new machine version", dir, index, got, want)
			}
			n++
		}
		if n < 50 {
			t.Errorf("%s: %d digests", dir, n)
		}
	}
}

// writeArchive records a data directory for TestArchivesReplayIdentically. The recorded commands
// use sessions, users, timers, random numbers, events and deploys, and some of them fail.
func writeArchive(t *testing.T, dir string) {
	w := historytest.NewNode(t, dir, nil)
	w.Deploy(historytest.BuiltIn(t, "counter"), historytest.BuiltIn(t, "lock"), command.Script{Name: "mixed.lua", Source: mixedScript})
	key := bytes.Repeat([]byte{7}, 32)
	w.Commit(command.AppendSetUser(nil, 0, 0, "anna", key, key, []string{"call"}))
	login := access.User{Name: "anna", Public: key}.Login()
	own := w.Commit(command.AppendBy(nil, login, command.AppendOpen(nil)))
	session := w.Commit(command.AppendOpen(nil))
	var digests bytes.Buffer
	for i := range uint64(150) {
		name := fmt.Sprint("n", w.Random.IntN(30))
		add := command.AppendIn(nil, historytest.Call("mixed", "add", name, i), session, i+1, i)
		cmds := [][]byte{
			add, add, // the second is a retry, which gets the result of the first
			command.AppendBy(nil, login, command.AppendIn(nil, historytest.Call("counter", "add", float64(i)/7), own, i+1, i/2)),
			historytest.Call("lock", "try_acquire", name, fmt.Sprint(i%4), 3),
			historytest.Call("counter", "add", name), // fails, because the argument is not a number
		}
		if due, ok := w.Machine.NextTimer(); ok && due <= w.Clock {
			cmds = append(cmds, command.AppendTick(nil))
		}
		index := w.Commit(cmds...)
		fmt.Fprintln(&digests, index, w.Digests[index])
		if i%40 == 39 {
			w.Snapshot()
		}
		if i == 100 {
			w.Deploy(historytest.BuiltIn(t, "counter"), historytest.BuiltIn(t, "list"))
		}
	}
	w.Must(w.Dir.Close())
	w.Must(os.Remove(filepath.Join(dir, "lock")))
	w.Must(os.WriteFile(filepath.Join(dir, "digests"), digests.Bytes(), 0o644))
}
