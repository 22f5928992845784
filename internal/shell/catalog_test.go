package shell

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// catalogInstancesMax is the maximum number of object instances that a node lists by default in its
// catalog of objects (catalog.Catalog).
const catalogInstancesMax = 1000

func TestManyInstances(t *testing.T) {
	s, c, input := inventorySession(t, nil)
	create := func(from, to int) int64 {
		if got := input(fmt.Sprintf(`for i = %d, %d do object("p" .. i, "lock") end`, from, to)); got != "" {
			t.Fatal(got)
		}
		return c.responseBytes.Load()
	}
	create(1, 2*catalogInstancesMax)
	if n := create(2*catalogInstancesMax+1, 2*catalogInstancesMax+100); n > 1000 {
		t.Errorf("100 more instances: read %d bytes", n)
	}
	if err := s.Refresh(context.Background()); err != nil || len(s.Description().Objects) > catalogInstancesMax+10 {
		t.Fatalf("%d objects are listed, %v", len(s.Description().Objects), err)
	}
	// The node's catalog of objects holds only the first catalogInstancesMax instances in
	// alphabetical order, so p990 to p994 are not in it. The shell must be able to use them without
	// fetching the full list.
	if got := input(`held, method = p990, p991.acquire return p992:acquire(), (p993:where()), await(p994.async:acquire())`); got != "true\n\"here\"\ntrue" || c.responseBytes.Load() > 2000 {
		t.Errorf("unlisted instances: read %d bytes for %s", c.responseBytes.Load(), got)
	}
	if _, _, err := c.Deploy(context.Background(), []command.Script{{Name: "x.lua", Source: `object "x"`}}); err != nil {
		t.Fatal(err)
	}
	if got := input(`return x, await(held.async:acquire()), method(held)`); got != "object x\ntrue\ntrue" {
		t.Errorf("after a deploy: %s", got)
	}
	if got := input(`help("p995.where")`); !strings.Contains(got, "Says where it runs") {
		t.Errorf("help: %s", got)
	}
	if got := input(`p99999:acquire()`); !strings.Contains(got, "no object or variable 'p99999'") {
		t.Errorf("no such instance: %s", got)
	}
}

// An instance has the local methods of its prototype, even if the instance and the prototype are
// declared in different scripts.
func TestLocalMethodOfDeclaredInstance(t *testing.T) {
	s, c, input := inventorySession(t, nil)
	if _, _, err := c.Deploy(t.Context(), []command.Script{{Name: "doors.lua", Source: `object("front", "lock")`}}); err != nil {
		t.Fatal(err)
	}
	if err := s.Refresh(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := input(`(front:where())`); got != "here" {
		t.Error(got)
	}
}
