package doctor

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/wire"
)

// A flag is reported as missing only if no running member has it. Each case
// adds a second member to one that has none of the flags.
func TestOmitted(t *testing.T) {
	keys := []string{"0badcafe"}
	for name, c := range map[string]struct {
		second client.StatusNode
		want   string
	}{
		"no key":          {client.StatusNode{Alive: true}, "history backups"},
		"down":            {client.StatusNode{}, "history backups"},
		"a key":           {client.StatusNode{Alive: true, Keys: keys}, "certificate history backups"},
		"a certificate":   {client.StatusNode{Alive: true, Keys: keys, Certificate: &wire.CertificateStatus{}}, "history backups"},
		"history by age":  {client.StatusNode{Alive: true, HistorySeconds: 3600}, "backups"},
		"history by size": {client.StatusNode{Alive: true, HistoryBytes: 1e9}, "backups"},
		"backups":         {client.StatusNode{Alive: true, Backup: &wire.BackupStatus{}}, "history"},
	} {
		var names []string
		for _, check := range omitted([]client.StatusNode{{Alive: true}, c.second}) {
			names = append(names, check.Name)
		}
		if got := strings.Join(names, " "); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
