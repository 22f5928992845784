package lint

import (
	"fmt"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

// Warnings reports what scripts say to no effect, although they load. Unlike the findings of
// Check, warnings don't fail a deploy.
func Warnings(scripts []command.Script) []luafsm.Finding {
	return warningsAmong(scripts, nil, scriptCache{})
}

// warningsAmong is Warnings for a cluster that has the deployed code, if that is not nil.
func warningsAmong(scripts []command.Script, deployed *luafsm.Outline, cache scriptCache) []luafsm.Finding {
	isObject := func(name string) bool {
		if deployed == nil {
			return false
		}
		methods, _ := deployed.Methods(name)
		return methods != nil
	}
	all, parsed := definitions(scripts, cache)
	return slices.Concat(
		annotations(all, parsed, nil),
		specialMethods(all),
		unusedDefinitions(all),
		Escapes(scripts),
		argumentsAmong(scripts, calledByScripts(scripts, deployed), cache),
		decorators(scripts, cache),
		forwardedAnnotations(scripts, cache),
		forbiddenInModules(scripts, deployed, cache),
		objectsAtLoad(scripts, isObject, cache),
		acceptedErrors(scripts, cache),
	)
}

// Report returns the lines that the linter adds to the report of a deploy, given its trial and
// the scripts that it carries: their warnings, the calls that it would break, what is left
// unchecked, and modules that nothing requires.
func Report(t *luafsm.Trial, scripts []command.Script) (lines []string) {
	cache := scriptCache{}
	related := withModules(withUsers(scripts, t.After.Scripts(), cache), t.After.Scripts())
	all, _ := definitions(scripts, cache)
	warnings := slices.Concat(warningsAmong(related, &t.After, cache), unresolved(scripts, all, t.After, cache))
	var notes []string
	for _, s := range scripts {
		if slices.Contains(t.After.Scripts(), s) { // an outdated startup file is skipped
			retired, _ := withoutDoubtful(retiredFields(t, s)) // opaqueFields has the notes
			unset, doubtful := withoutDoubtful(unsetFields(t, s, cache))
			warnings = slices.Concat(warnings, retired, unset, unstartedTimers(t, s))
			notes = append(notes, doubtful...)
		}
		defined := t.After.Defined(s.Name)
		for _, object := range defined {
			if text := HiddenName(object); text != "" {
				warnings = append(warnings, luafsm.Finding{File: s.Name, Line: 1, Col: 1, Text: text})
			}
			if was, is := t.Before.Prototype(object), t.After.Prototype(object); was != "" && is != "" && was != is && is != object {
				text := fmt.Sprintf("%s becomes an instance of %s, but keeps its state, so init does not run; to start over, drop it first", object, is)
				warnings = append(warnings, luafsm.Finding{File: s.Name, Line: 1, Col: 1, Text: text})
			}
		}
		replaces := slices.ContainsFunc(t.Before.Scripts(), named(s.Name)) // an empty script is how objects are retired
		switch {
		case !slices.Contains(t.After.Scripts(), s) || len(defined) > 0:
		case !cache.isModule(s):
			if !replaces {
				warnings = append(warnings, luafsm.Finding{File: s.Name, Line: 1, Col: 1, Text: NoObject})
			}
		case !strings.HasSuffix(s.Name, ".lua"):
			warnings = append(warnings, luafsm.Finding{File: s.Name, Line: 1, Col: 1, Text: "require can't find this module; name it " + s.Name + ".lua"})
		case !isLoaded(s, t.After): // not a warning, since its users may be deployed next
			notes = append(notes, s.Name+": no deployed script requires this module yet")
		}
	}
	broken, ignored := brokenCalls(t, cache)
	for _, f := range Unreported(warnings, broken) {
		if slices.ContainsFunc(scripts, named(f.File)) {
			lines = append(lines, command.LintWarning(f.File, f.Line, f.Col, f.Text))
		}
	}
	added := addedMethods(scripts, t.After, cache)
	for _, f := range slices.Concat(ignored, added, Discarded(t, warnings), brokenAnnotations(t, scripts, related), HiddenRequires(scripts, t.After)) {
		if line := command.LintWarning(f.File, f.Line, f.Col, f.Text); !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	return slices.Concat(lines, broken, uncheckedMethods(all), opaqueFields(t), untrackedCalls(t), notes)
}

// brokenAnnotations returns the new warnings about the annotations of related scripts that the
// deploy does not carry, as when a module loses a class that its users name.
func brokenAnnotations(t *luafsm.Trial, scripts, related []command.Script) []luafsm.Finding {
	if len(related) == len(scripts) {
		return nil
	}
	found := slices.DeleteFunc(Annotations(related), func(f luafsm.Finding) bool { return slices.ContainsFunc(scripts, named(f.File)) })
	if len(found) == 0 {
		return nil
	}
	before := slices.DeleteFunc(slices.Clone(t.Before.Scripts()), func(s command.Script) bool { return !slices.ContainsFunc(related, named(s.Name)) })
	old := Annotations(WithRelated(before, t.Before.Scripts()))
	return slices.DeleteFunc(found, func(f luafsm.Finding) bool { return slices.Contains(old, f) })
}

// isLoaded reports whether any script required the module while it was loaded.
func isLoaded(module command.Script, loaded luafsm.Outline) bool {
	return slices.ContainsFunc(loaded.Scripts(), func(s command.Script) bool { return slices.Contains(loaded.Modules(s.Name), module.Name) })
}

// isRequired reports whether the source of a script requires the module.
func isRequired(module, by command.Script) bool {
	name := strings.TrimSuffix(module.Name, ".lua")
	return strings.Contains(by.Source, name) && slices.ContainsFunc(Requires(by), func(r Require) bool { return r.Module == name })
}

// NoObject is the text of the finding for a script that has no effect.
const NoObject = "the script defines no object, and is not a module"

// WithRelated adds the deployed scripts that may declare the types of the scripts: their users, and
// the modules of both.
func WithRelated(scripts, deployed []command.Script) []command.Script {
	return withModules(withUsers(scripts, deployed, scriptCache{}), deployed)
}

// withModules adds the deployed modules that scripts require, directly or indirectly, because
// those may declare their types.
func withModules(scripts, deployed []command.Script) []command.Script {
	all := slices.Clone(scripts)
	for i := 0; i < len(all); i++ {
		for _, r := range Requires(all[i]) {
			module := named(r.Module + ".lua")
			if at := slices.IndexFunc(deployed, module); at >= 0 && !slices.ContainsFunc(all, module) {
				all = append(all, deployed[at])
			}
		}
	}
	return all
}

// withUsers adds the deployed scripts that require one of the scripts, directly or indirectly.
func withUsers(scripts, deployed []command.Script, cache scriptCache) []command.Script {
	all := slices.Clone(scripts)
	for i := 0; i < len(all); i++ {
		if !cache.isModule(all[i]) {
			continue
		}
		for _, s := range deployed {
			if !slices.ContainsFunc(all, named(s.Name)) && isRequired(all[i], s) {
				all = append(all, s)
			}
		}
	}
	return all
}

func named(name string) func(command.Script) bool {
	return func(s command.Script) bool { return s.Name == name }
}
