package node

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/internal/wire"
)

// A node's state goes wrong, and it is asked for a backup before the next comparison of digests. Neither a schedule
// nor a client gets that state. Once the node is repaired, its backups work again.
func TestNoBackupOfADivergedState(t *testing.T) {
	for name, take := range map[string]func(*testing.T, *Node) error{
		"scheduled": func(t *testing.T, n *Node) error {
			raw, err := n.OpenBackup(t.Context())
			if err == nil {
				raw.Close()
			}
			return err
		},
		"manual": func(t *testing.T, n *Node) error {
			conn := rawDial(t, n) // a client would retry until the node is repaired
			conn.send(wire.Request{Op: wire.OpBackup, TimeoutMs: 60_000, Payload: wire.AppendBackupRead(nil, wire.BackupRead{})})
			if res := conn.readResponse(); res.Code != client.CodeOK {
				return errors.New(res.Message)
			}
			return nil
		},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			nodes, corrupters, cl := startWithCorrupters(t, "")
			status, err := cl.Status(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			i := slices.IndexFunc(status.Nodes, func(n client.StatusNode) bool { return n.Role == "follower" })
			close(corrupters[i].release)
			time.Sleep(time.Second) // for the entries in flight
			corrupters[i].armed.Store(true)
			if _, err := cl.Call(t.Context(), "counter", "inc"); err != nil {
				t.Fatal(err)
			}
			if err := take(t, nodes[i]); err == nil || !strings.Contains(err.Error(), errDivergedBackup.Error()) {
				t.Fatalf("got %v, want the backup to be discarded", err)
			}
			awaitStatus(t, cl, "a repair", func(s *client.Status) bool { return s.Nodes[i].Divergence != nil && !s.Nodes[i].Diverged })
			if err := take(t, nodes[i]); err != nil {
				t.Errorf("after the repair: %v", err)
			}
		})
	}
}
