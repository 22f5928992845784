package history

import (
	"errors"
	"testing"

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
			w := newFakeNode(t, "n1", fs)
			w.deploy(builtinScript(t, "counter"))
			w.must(w.dir.Roll())
			want := w.commit(call("counter", "inc"))
			taken := w.clock
			w.must(w.dir.Roll())
			w.snapshot()
			w.clock += 60_000
			w.commit(call("counter", "inc"))
			w.must(fs.MkdirAll("n1/history"))
			w.must(fs.Rename("n1/000001.wal", "n1/history/000001.wal"))
			for _, segment := range lost {
				w.must(fs.Remove("n1/" + segment))
			}

			p := open(t, "n1", fs)
			for _, ms := range []int64{taken, w.clock - 1} {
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
