package status

import (
	"context"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
)

// The status says why it lacks the migrations, unless the user may not see them, and counts those
// that it leaves out.
func TestStatusOfMigrations(t *testing.T) {
	show := func(list client.MigrationList, err error) string {
		var out strings.Builder
		lister := func(context.Context) (client.MigrationList, error) { return list, err }
		if err := Write(t.Context(), &out, &client.Status{Cluster: "c", Migrating: 7}, lister, client.Config{}, false); err != nil {
			t.Fatal(err)
		}
		return out.String()
	}
	for code, warns := range map[client.Code]bool{client.CodeNoLeader: true, client.CodeDenied: false} {
		out := show(client.MigrationList{}, &client.Error{Code: code})
		if strings.Contains(out, "warning: could not list the migrations") != warns || !strings.Contains(out, "7 objects") {
			t.Errorf("%v:\n%s", code, out)
		}
	}
	if out := show(client.MigrationList{Pending: 6, Failed: 1, Migrations: make([]client.Migration, 7)}, nil); !strings.HasSuffix(out, "and 2 more migrations\n") {
		t.Error(out)
	}

	// A halted migration is not counted as running, so only its alarm shows that there is one.
	halted := &client.Status{Cluster: "c", Nodes: []client.StatusNode{{Alarms: []client.Alarm{{Name: "migration_halted"}}}}}
	lister := func(context.Context) (client.MigrationList, error) {
		return client.MigrationList{Failed: 1, Migrations: []client.Migration{{Object: "orders", Error: "a bad row"}}}, nil
	}
	for _, asJSON := range []bool{false, true} {
		var out strings.Builder
		err := Write(t.Context(), &out, halted, lister, client.Config{}, asJSON)
		if err != nil || !strings.Contains(out.String(), "orders") || !strings.Contains(out.String(), "a bad row") {
			t.Errorf("JSON %v: %v\n%s", asJSON, err, &out)
		}
	}
}
