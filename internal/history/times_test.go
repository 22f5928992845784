package history

import (
	"errors"
	"testing"

	"github.com/syncsh/syncsh/internal/history/historytest"
	"github.com/syncsh/syncsh/persist"
)

// A snapshot's state lasts until the next entry, even if the entries before it are gone.
func TestTimeBetweenSnapshotAndNextEntry(t *testing.T) {
	for name, lost := range map[string][]string{
		"oldest snapshot": {"history/000001.wal", "000002.wal"},
		"after a gap":     {"000002.wal"},
	} {
		t.Run(name, func(t *testing.T) {
			fs := persist.NewMemFS()
			w := historytest.NewNode(t, "n1", fs)
			w.Deploy(historytest.BuiltIn(t, "counter"))
			w.Must(w.Dir.Roll())
			want := w.Commit(historytest.Call("counter", "inc"))
			taken := w.Clock
			w.Must(w.Dir.Roll())
			w.Snapshot()
			w.Clock += 60_000
			w.Commit(historytest.Call("counter", "inc"))
			w.Must(fs.MkdirAll("n1/history"))
			w.Must(fs.Rename("n1/000001.wal", "n1/history/000001.wal"))
			for _, segment := range lost {
				w.Must(fs.Remove("n1/" + segment))
			}

			p := open(t, "n1", fs)
			for _, ms := range []int64{taken, w.Clock - 1} {
				if got, err := p.IndexAt(ms); err != nil || got != want {
					t.Errorf("%d ms after the snapshot: index %d, %v; want %d", ms-taken, got, err, want)
				}
			}
			var missing *MissingError
			if got, err := p.IndexAt(taken - 1); !errors.As(err, &missing) {
				t.Errorf("before the snapshot: index %d, %v; want a refusal", got, err)
			}
		})
	}
}
