package lint

import (
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/lua/signature"
)

// callsSpecial reports whether a member's name can only mean init or migrate.
func (c *checker) callsSpecial(name string) bool {
	return (name == "init" || name == "migrate") && !c.fields[name]
}

func notCallable(special string) string {
	return special + " can't be called: only the cluster runs it; move the code to a local function that both use"
}

// definedTwice reports each init or migrate that replaces an earlier one.
func definedTwice(all []defined) (out []diag.Diagnostic) {
	has := map[*checked][]string{}
	for _, d := range all {
		if !d.special() {
			continue
		}
		if slices.Contains(has[d.object], d.name) {
			line := d.value.Line()
			twice := diag.New(diag.DefinedTwice, "%s:%s is defined twice; only the last definition runs", d.object.name, d.name)
			out = append(out, twice.At(d.src.Name, line, d.src.Column(d.name, line, 0)))
		}
		has[d.object] = append(has[d.object], d.name)
	}
	return out
}

// resemblesSpecial returns "init" or "migrate" if a method's name is a misspelling or a
// likely guess of it, and otherwise "".
func resemblesSpecial(name string) string {
	bare := strings.TrimPrefix(strings.Trim(strings.ToLower(name), "_"), "on_")
	switch {
	case name == "init", name == "migrate", bare == "unit":
		return ""
	case signature.Resembles(bare, "init"), signature.Resembles(bare, "initialize"), bare == "constructor":
		return "init"
	case signature.Resembles(bare, "migrate"), signature.Resembles(bare, "migration"):
		return "migrate"
	}
	return ""
}
