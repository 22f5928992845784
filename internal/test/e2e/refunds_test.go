package e2e

import "testing"

// Python and TypeScript refund a part of a payment, and meet the refusals of the built-in ledger and queue.
func TestClientsRefundAndAcknowledge(t *testing.T) {
	needClients(t)
	c := newCluster(t, 1)
	c.startAll()
	c.awaitHealthy(1)
	c.syncsh("deploy", "ledger", "queue", "-c", c.connect())
	dir, commands := c.writeClients("refunds")
	for _, command := range commands {
		p := c.startProgram(dir, command, "SYNCSH_CONNECT="+c.connect())
		for _, want := range []string{
			"after a refund and its retry: 60, refunded 40",
			"a refund of too much: script",
			"reverse with an amount: bad_argument",
			"after the reversal: 0",
			"ack of an id: script",
			"ack of a receipt: valid",
		} {
			if got := p.readLine(); got != want {
				t.Errorf("%s: got %q, want %q", p.name, got, want)
			}
		}
	}
}
