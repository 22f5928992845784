package api

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/command"
)

// idleWildcards returns a warning for each wildcard in rights that matches no object. It may be
// meant for objects that are created later, but it may as well be misspelt.
func idleWildcards(query QueryFunc, rights access.Rights) (warnings []string) {
	readAll := sync.OnceValues(func() (command.CatalogResult, error) { // only if needed, because it can be large
		r, err := query(command.AppendCatalogQuery(nil, command.CatalogQuery{Others: command.AllObjects}))
		if err != nil {
			return command.CatalogResult{}, err
		}
		return command.DecodeCatalogResult(r.Values)
	})
	for _, g := range rights {
		for _, pattern := range g.Objects {
			wildcard, _, _ := strings.Cut(pattern, ".")
			if wildcard == "*" || !strings.HasSuffix(wildcard, "*") {
				continue
			}
			all, err := readAll()
			if err != nil {
				return []string{"the wildcards could not be checked: " + err.Error()}
			}
			if !slices.ContainsFunc(all.Objects, func(o command.Object) bool { return access.Matches(wildcard, o.Name) }) {
				warnings = append(warnings, fmt.Sprintf("%s:%s allows nothing at present: no object matches '%s'", g.Right, pattern, wildcard))
			}
		}
	}
	return warnings
}
