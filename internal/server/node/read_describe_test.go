package node

import (
	"bytes"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// A client of the last release can't decode a declared instance without its methods, so it still gets them.
func TestCatalogSuitsTheProtocolVersion(t *testing.T) {
	n, cl := startTallyNode(t, Config{})
	deployNamed(t, cl, "wordy.lua", "local W = object 'wordy'\n--- Gets it.\nfunction W.query:get() end")
	deployNamed(t, cl, "tenants.lua", "object('a', 'wordy') object('b', 'wordy')")
	for version, want := range map[uint64]int{command.SharedSince - 1: 4, command.SharedSince: 2} { // one is in the source
		hello := codec.AppendString(codec.AppendUints(codec.AppendArrayLen(nil, 4), wire.FrameHello, version, version), "raw")
		raw := rawDialWith(t, n, hello)
		raw.send(wire.Request{Op: wire.OpQuery, Payload: command.AppendCatalogQuery(nil, command.CatalogQuery{Others: 10})})
		if got := bytes.Count(raw.readResponse().Values, []byte("Gets it.")); got != want {
			t.Errorf("version %d: the method's comment appears %d times, want %d", version, got, want)
		}
	}
}
