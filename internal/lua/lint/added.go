package lint

import (
	"maps"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/luafsm"
)

// This file checks the methods that modules add to objects. The source of a module does not say which
// object that is, so their heads and annotations are checked once the scripts are loaded.

// addedMethods returns the warnings about those methods, if the scripts include the module or the
// object's script.
func addedMethods(scripts []command.Script, loaded luafsm.Outline, cache scriptCache) []luafsm.Finding {
	sites := slices.DeleteFunc(loaded.AddedByModules(), func(site luafsm.MethodSite) bool {
		_, script := loaded.Methods(site.Definition)
		return !slices.ContainsFunc(scripts, named(site.Script)) && !slices.ContainsFunc(scripts, named(script))
	})
	if len(sites) == 0 {
		return nil
	}
	written, parsed := definitions(WithRelated(scripts, loaded.Scripts()), cache)
	resolved, added := withObjects(written, sites)
	check := func(all []defined, served []signature.Method) []luafsm.Finding {
		return slices.Concat(annotations(written, parsed, served), specialMethods(all), unusedDefinitions(all))
	}
	known := map[luafsm.Finding]bool{} // Warnings has these
	for _, f := range check(written, nil) {
		known[f] = true
	}
	out := slices.DeleteFunc(check(resolved, servedMethods(sites, loaded)), func(f luafsm.Finding) bool { return known[f] })
	for _, d := range added {
		if names := d.fn.ParList.Names; !d.colon && len(names) > 0 && !slices.Contains(selfNames, names[0]) {
			out = append(out, d.finding("%s:%s is defined without a colon, so its parameter '%s' receives the object", d.object.name, d.name, names[0]))
		}
	}
	return limited(out, findingsMax)
}

// servedMethods describes the queries and replicated methods among the sites.
func servedMethods(sites []luafsm.MethodSite, loaded luafsm.Outline) (methods []signature.Method) {
	for _, site := range sites {
		if site.Kind != command.Local {
			methods = append(methods, signature.Method{
				Name: site.Name, Script: site.Script, Line: site.Line, Kind: site.Kind,
				Params: loaded.Params(site.Definition, site.Name), Strict: loaded.Strict(site.Definition, site.Name),
			})
		}
	}
	return methods
}

// selfNames lists the usual names for a parameter that is meant to receive the object.
var selfNames = []string{"self", "_", "this"}

// withObjects returns a copy of the definitions in which those at the sites are methods of their
// objects. It also returns these alone. A function that several objects share appears once for each.
func withObjects(all []defined, sites []luafsm.MethodSite) (resolved, added []defined) {
	type place struct {
		script, name string
		line         int
	}
	at := map[place][]luafsm.MethodSite{}
	for _, site := range sites {
		p := place{site.Script, site.Name, site.Line}
		at[p] = append(at[p], site)
	}
	objects := map[string]*checked{}
	for _, d := range all {
		if d.object != nil {
			objects[d.object.name] = d.object
		}
	}
	for _, d := range all {
		before := len(added)
		if d.object == nil && d.fn != nil && (d.colon || d.loose != 0) {
			for _, site := range at[place{d.src.Name, d.name, d.fn.Line()}] {
				method := d
				if method.object, method.kind = objects[site.Definition], site.Kind; method.object != nil {
					added = append(added, method)
				}
			}
		}
		if len(added) == before {
			resolved = append(resolved, d)
		}
	}
	return append(resolved, added...), added
}

// uncheckedBodies returns a note for each script that has methods whose object is unknown.
func uncheckedBodies(all []defined) (notes []string) {
	methods := map[string][]string{}
	for _, d := range all {
		if d.loose != 0 && d.fn != nil && !slices.Contains(methods[d.src.Name], d.name) {
			methods[d.src.Name] = append(methods[d.src.Name], d.name)
		}
	}
	for _, script := range slices.Sorted(maps.Keys(methods)) {
		notes = append(notes, "not checked: the bodies of the methods in "+script+" whose object is known only at load time: "+strings.Join(methods[script], ", "))
	}
	return notes
}
