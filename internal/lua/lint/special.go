package lint

import (
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/luafsm"
)

// specialMethods reports methods that were probably meant to be init or migrate, and a
// migrate that expects to run in steps but won't.
func specialMethods(all []defined) (out []luafsm.Finding) {
	has := map[*checked][]string{}
	for _, d := range all {
		if d.special() {
			has[d.object] = append(has[d.object], d.name)
		}
	}
	for _, d := range all {
		switch special := resemblesSpecial(d.name); {
		case d.object == nil, d.kind == command.QueryOnly:
		case d.special():
			if d.name == "migrate" && d.fn != nil && len(d.params()) > 1 && d.params()[1] != "..." && !d.object.has("stepwise") {
				out = append(out, d.finding("migrate has the parameter '%s', but runs only once, without a cursor; add stepwise = true to the options of %s", d.params()[1], d.object.name))
			}
		case special != "" && !slices.Contains(has[d.object], special):
			out = append(out, d.finding("%s:%s is a %s method, which a deploy never runs; did you mean %s?", d.object.name, d.name, d.kind, special))
		}
	}
	return out[:min(len(out), findingsMax)]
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
