package client

import (
	"bytes"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// A node of release 0.16 would refuse a page without some fields, and log that as a denied request.
func TestOldNodeIsAskedForWholePages(t *testing.T) {
	whole := command.PageQuery{Object: "shop", Entries: 5, Bytes: 100}
	partial := whole
	partial.Omit = []string{"note"}
	for protocol, want := range map[int]command.PageQuery{wire.OmitSince - 1: whole, wire.OmitSince: partial} {
		received := make(chan []byte, 1)
		node := &wiretest.Node{Welcome: wire.Welcome{Version: protocol}}
		addr := startFakeNode(t, node, &NodeStatus{}, func(_ *wiretest.Conn, r wire.Request, b []byte) []byte {
			received <- bytes.Clone(r.Payload)
			return answerOK(b, r, 1)
		})
		if _, err := dial(t, Config{Addrs: []string{addr}}).Exec(t.Context(), OpQuery, Stale, command.AppendPageQuery(nil, partial)); err != nil {
			t.Fatal(err)
		}
		if got := <-received; !bytes.Equal(got, command.AppendPageQuery(nil, want)) {
			t.Errorf("protocol %d: the node got % x, want %+v", protocol, got, want)
		}
	}
}
