package client

import (
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// dialRisky connects to a fake node whose deploys all have a risk, which it doesn't stop at. The
// channel receives its deploys and dry runs.
func dialRisky(t *testing.T, protocol, machine int) (*Client, chan wire.Request) {
	received := make(chan wire.Request, 10)
	n := &wiretest.Node{Welcome: wire.Welcome{Version: protocol, Cluster: "c1"}}
	n.Handle = func(_ *wiretest.Conn, r wire.Request, b []byte) []byte {
		switch r.Op {
		case wire.OpStatus:
			status, _ := wire.EncodeNodeStatus(&wire.NodeStatus{Name: "n1", Leader: "n1", Role: "leader", Machine: machine})
			return wire.AppendReply(b, r.ID, command.AppendOK(nil, 1, codec.AppendBytes(codec.AppendArrayLen(nil, 1), status)))
		case wire.OpDeploy, wire.OpCheck:
			received <- r
			return answerOK(b, r, "warning: shop.lua:1:1: shop loses its schema [schema-lost]")
		}
		return answerOK(b, r, 7) // the id of a session
	}
	addr := memnet.Addrs(t, 1)[0]
	n.StartOn(memnet.Listen(t, addr))
	t.Cleanup(n.Stop)
	return dial(t, Config{Addrs: []string{addr}}), received
}

// A leader of release 0.16 stops at no risk, so the client asks for a dry run while there may be one.
// Such a node also can't read the codes to ignore. Afterwards, a deploy is one request.
func TestRisksDuringAnUpgrade(t *testing.T) {
	for name, c := range map[string]struct {
		protocol, machine int
		ignore            string
		want              []Op
		wantSent          string
	}{
		"old node":           {10, 14, "no-migrate", []Op{wire.OpCheck}, ""},
		"old node, accepted": {10, 14, "schema-lost", []Op{wire.OpCheck, wire.OpDeploy}, ""},
		"new node":           {11, 14, "no-migrate", []Op{wire.OpCheck}, ""},
		"upgraded":           {11, 15, "schema-lost", []Op{wire.OpDeploy}, "schema-lost"},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			client, received := dialRisky(t, c.protocol, c.machine)
			_, _, err := client.Deploy(Ignoring(t.Context(), c.ignore), []Script{{Name: "shop.lua"}})
			if !slices.Contains(c.want, wire.OpDeploy) {
				wantCode(t, err, CodeBadArgument, "--ignore schema-lost")
			} else if err != nil {
				t.Error(err)
			}
			var ops []Op
			var last wire.Request
			for len(received) > 0 {
				last = <-received
				ops = append(ops, last.Op)
			}
			if !slices.Equal(ops, c.want) || last.Ignore != c.wantSent {
				t.Errorf("the node got %v, the last with %q; expected %v and %q", ops, last.Ignore, c.want, c.wantSent)
			}
		})
	}
}
