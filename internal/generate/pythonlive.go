package generate

import (
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
)

// pyQueries returns the methods that can be live.
func pyQueries(methods []method) []method {
	return slices.DeleteFunc(slices.Clone(methods), func(m method) bool { return m.via != "query" })
}

const pyLive = `
    @_Accessor
    def %s(self) -> _Live_%s:
        """The queries, returning a mirror of their result. Use it in a "with" or "async with" block."""
        return _Live_%[2]s(self.__cluster, self.__name)
`

// pyLiveMember returns the accessor of a class's live queries, or "" if it has no queries.
func pyLiveMember(class string, methods []method) string {
	if len(pyQueries(methods)) == 0 {
		return ""
	}
	return fmt.Sprintf(pyLive, freeMember("live", methods), class)
}

// pyLiveClass writes the class that the accessor returns. It serves the blocking and the async
// class, because a mirror works in both.
func pyLiveClass(c *client, class string, o command.Object, methods []method) {
	queries := pyQueries(methods)
	if len(queries) == 0 {
		return
	}
	hidden, kind := pyHidden(queries), containerOf(o)
	fmt.Fprintf(c, pyClassHead, "_Live_"+class, "", quoted(o.Name))
	for _, m := range queries {
		params := slices.Clone(m.params)
		if kind.pagesOf(m) != "" { // a live query is one page, so it can't mean "all" by no limit
			params[0].optional, params[0].nullable = false, false
		}
		option := "max_staleness"
		for slices.ContainsFunc(params, func(p param) bool { return p.name == option }) {
			option += "_"
		}
		signature := joined(append([]param{{name: "self"}}, params...), func(p param) string {
			p.typ = pyQualified(p.typ, hidden)
			return pyParam(p)
		})
		if !slices.ContainsFunc(params, func(p param) bool { return p.rest }) {
			signature += ", *"
		}
		args := quoted(m.name)
		if len(params) > 0 {
			args += ", " + pyArguments(m)
		}
		if n := m.returns(); n != 1 {
			args += fmt.Sprintf(", returns=%d", n)
		}
		fmt.Fprintf(c, "\n    def %s(%s, %s: %s | None = 10.0) -> %s[%s]:\n", m.called, signature, option,
			pyQualified("float", hidden), c.localName("LiveQuery"), pyQualified(c.pyResults(m), hidden))
		fmt.Fprintf(c, "        return self.__cluster.live(self.__name, %s, max_staleness=%s)\n", args, option)
	}
}
