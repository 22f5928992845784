package catalog

import (
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// A shell whose user doesn't see a prototype keeps one copy of its methods for all instances.
func TestRememberedInstancesShareTheirMethods(t *testing.T) {
	var c Catalog
	for _, name := range []string{"a", "b"} {
		c.Remember(name, &command.Object{Name: name, Prototype: "queue", Methods: []command.Method{{Name: "put"}}})
	}
	a, _ := c.Object("a")
	b, _ := c.Object("b")
	if b.Name != "b" || &a.Methods[0] != &b.Methods[0] {
		t.Errorf("got %+v and %+v with separate methods, want one copy", a, b)
	}
}
