package signature

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// Parsing annotations must stay cheap even if a script declares a chain of 10,000 classes, each
// inheriting from the next. The number of inherited fields is therefore limited, both per class and
// in total.
func TestManyClasses(t *testing.T) {
	var b strings.Builder
	for i := range 10_000 {
		fmt.Fprintf(&b, "---@class C%d: C%d\n---@field f%d any\n\n", i, i+1, i)
	}
	types := readTypes([]command.Script{{Source: b.String()}})
	fields := 0
	for _, class := range types {
		fields += len(class.Fields)
	}
	if n := len(types["C0"].Fields); n != fieldsMax || fields > workMax+fieldsMax {
		t.Errorf("%d fields, %d of them in the first class; want at most %d and %d", fields, n, workMax, fieldsMax)
	}
}

// Two scripts each declare the same class thousands of times. Checking whether the class means the
// same in both scripts must take a bounded number of lookups.
func TestManyDeclarations(t *testing.T) {
	source := strings.Repeat("---@class C\n---@field next C\n", 5000)
	r := newResolver(readProject([]command.Script{{Name: "a.lua", Source: source}, {Name: "b.lua", Source: source}}))
	r.same(r.scopeOf(r.scripts[0]), r.scopeOf(r.scripts[1]), "C", map[meaning]bool{})
	if r.lookups > 2*lookupsMax {
		t.Errorf("%d lookups", r.lookups)
	}
}
