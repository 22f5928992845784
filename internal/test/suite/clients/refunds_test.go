package clients

import (
	"testing"

	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// Python and TypeScript refund a part of a payment, and meet the refusals of the built-in ledger and queue.
func TestClientsRefundAndAcknowledge(t *testing.T) {
	clienttest.Require(t)
	c := nodetest.NewCluster(t, 1)
	c.StartAll()
	c.AwaitHealthy(1)
	c.Syncsh("deploy", "ledger", "queue", "-c", c.Connect())
	dir, commands := clienttest.WriteClients(c, "refunds")
	for _, command := range commands {
		p := clienttest.StartProgram(c, dir, command, "SYNCSH_CONNECT="+c.Connect())
		for _, want := range []string{
			"after a refund and its retry: 60, refunded 40",
			"a refund of too much: script",
			"reverse with an amount: bad_argument",
			"after the reversal: 0",
			"ack of an id: script",
			"ack of a receipt: valid",
		} {
			if got := p.ReadLine(); got != want {
				t.Errorf("%s: got %q, want %q", p.Name, got, want)
			}
		}
	}
}
