package main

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
		if err := new(clientFlags).showStatus(t.Context(), &out, &client.Status{Cluster: "c", Migrating: 7}, lister); err != nil {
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
}
