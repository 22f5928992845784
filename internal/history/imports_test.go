package history

import (
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/history/historytest"
	"github.com/syncsh/syncsh/persist"
)

// Machine versions 15 and 16 derive session ids differently. A history that spans the upgrade has the imports of both.
func TestImportsAcrossAnUpgrade(t *testing.T) {
	fs := persist.NewMemFS()
	w := historytest.NewNode(t, "/n1", fs)
	var session uint64
	var want []Import
	for _, version := range []int{15, 16} {
		w.Commit(command.AppendUpgrade(nil, version))
		w.OnResult = func(_ int, result []byte) {
			d := codec.NewDecoder(result)
			opened, err := command.DecodeResult(&d)
			w.Must(err)
			session = command.OpenedSession(opened)
		}
		w.Commit(command.AppendOpenOrdered(nil))
		w.OnResult = nothing
		row := w.Commit(command.AppendIn(nil, historytest.Call("rows", "add"), session, 1, 0))
		want = append(want, Import{Session: session, Object: "rows", Method: "add", First: row, Last: row})
	}
	w.Commit(command.AppendTick(nil))
	got, err := open(t, "/n1", fs).Imports(t.Context())
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}
