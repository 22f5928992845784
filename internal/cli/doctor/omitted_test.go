package doctor

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/wire"
)

// A flag is reported as missing only if it is known that no running member has it. Each case
// adds a second member to one that has none of the flags.
func TestOmitted(t *testing.T) {
	keys := []string{"0badcafe"}
	for name, c := range map[string]struct {
		second client.StatusNode
		want   string
	}{
		"no key":          {client.StatusNode{Alive: true, MachineMax: 7}, "history backups"},
		"down":            {client.StatusNode{}, "history backups"},
		"a key":           {client.StatusNode{Alive: true, MachineMax: 7, Keys: keys}, "certificate history backups"},
		"a certificate":   {client.StatusNode{Alive: true, MachineMax: 7, Keys: keys, Certificate: &wire.CertificateStatus{}}, "history backups"},
		"history by age":  {client.StatusNode{Alive: true, MachineMax: 7, HistorySeconds: 3600}, "backups"},
		"history by size": {client.StatusNode{Alive: true, MachineMax: 7, HistoryBytes: 1e9}, "backups"},
		"backups":         {client.StatusNode{Alive: true, MachineMax: 7, Backup: &wire.BackupStatus{}}, "history"},
		"release 0.6":     {client.StatusNode{Alive: true, MachineMax: 6, Keys: keys}, "certificate backups"},
		"release 0.3":     {client.StatusNode{Alive: true, MachineMax: 3, Keys: keys}, "backups"},
	} {
		var names []string
		for _, check := range omitted([]client.StatusNode{{Alive: true, MachineMax: 7}, c.second}) {
			names = append(names, check.Name)
		}
		if got := strings.Join(names, " "); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
