package replica

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// Making a request on behalf of another user requires state machine version 4, but one member runs
// an older binary, which keeps the cluster from upgrading. The leader must reject every command
// that needs version 4, with an error that names the required version.
func TestActingBeforeTheUpgrade(t *testing.T) {
	o := newTestReplica(t, 3)
	o.r.cfg.Runs = command.ActingMachineVersion
	o.becomeLeader()
	o.r.Done(Done{Applied: Applied{Index: o.r.Applied().Index, Version: command.ActingMachineVersion - 1}})
	o.deliverMachineVersion(2, command.ActingMachineVersion)
	o.deliverMachineVersion(3, command.ActingMachineVersion-1)
	call, key := command.AppendCall(nil, 0, 0, "o", "m", nil), make([]byte, 32)
	for _, req := range []wire.Request{
		{Op: wire.OpPropose, Payload: call, As: "anna"},
		{Op: wire.OpCheck, Payload: call, As: "anna"},
		{Op: wire.OpPropose, Payload: command.AppendSetUser(nil, 0, 0, "app", key, key, []string{"call", "as:*"})},
		{Op: wire.OpPropose, Payload: command.AppendSetUser(nil, 0, 0, "app", nil, nil, []string{"call"})},
	} {
		var response lastResponseReplier
		o.r.Submit(&response, req)
		o.tickAsLeader()
		if !strings.Contains(string(response), "requires machine version 4") {
			t.Errorf("%v %q: %q", req.Op, req.Payload, response)
		}
	}
}

// lastResponseReplier is a Replier that stores the most recent response, still encoded.
type lastResponseReplier string

func (l *lastResponseReplier) Reply(_ uint64, result []byte) { *l = lastResponseReplier(result) }
