package doctor

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
)

func TestShortHistories(t *testing.T) {
	for name, c := range map[string]struct {
		node   client.StatusNode
		advice string
	}{
		"below a snapshot": {client.StatusNode{Alive: true, HistoryBytes: 2e9, SnapshotBytes: 2.1e9}, " 9GB "},
		"as advised":       {client.StatusNode{Alive: true, HistoryBytes: 9e9, SnapshotBytes: 2.1e9}, ""},
		"only an age":      {client.StatusNode{Alive: true, HistorySeconds: 3600, SnapshotBytes: 2.1e9}, ""},
	} {
		checks := shortHistories([]client.StatusNode{c.node})
		warned := len(checks) > 0
		if warned != (c.advice != "") || (warned && !strings.Contains(checks[0].Advice, c.advice)) {
			t.Errorf("%s: got %+v, want the advice %q", name, checks, c.advice)
		}
	}
}
