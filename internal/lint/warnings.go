package lint

import (
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/luafsm"
)

// Warnings reports what scripts say to no effect, although they load. It ignores the comments that
// silence diagnostics; that is up to the caller's collector.
func Warnings(scripts []command.Script) []diag.Diagnostic {
	return warnings(scripts, noObject, scriptCache{})
}

func warnings(scripts []command.Script, known func(object string) bool, cache scriptCache) []diag.Diagnostic {
	all, parsed := definitions(scripts, cache)
	list := slices.Concat(annotations(all, parsed), definedTwice(all), escapes(scripts))
	w := newWorld(known)
	checkers, _ := checkAll(parsed, w, cache)
	list = append(list, idleRules(all, parsed, w)...)
	for _, c := range checkers {
		list = append(list, c.warnings...)
	}
	return list
}

// objectsOf returns a function that reports whether an object exists before or after a deploy.
func objectsOf(t *luafsm.Trial) func(object string) bool {
	return func(object string) bool {
		return t.Before.Prototype(object) != "" || t.Before.Created(object) || t.After.Prototype(object) != ""
	}
}

// Deploy is Check followed by Report, with one parse of each script. It returns either the errors,
// or the complete report and the diagnostics in it that may stop the deploy.
// A rollback has no errors: its sources have run before, and must be able to again,
// whatever the linter has learnt since.
func Deploy(t *luafsm.Trial, scripts []command.Script, report []string) (complete []string, found []diag.Diagnostic, errors []luafsm.Finding) {
	cache := scriptCache{}
	if !t.Rollback {
		w := newWorld(objectsOf(t))
		w.lacks = t.Lacks
		errors = findErrors(scripts, w, cache)
	}
	if len(errors) > 0 {
		return nil, nil, errors
	}
	complete, found = completeReport(t, scripts, report, cache)
	return complete, found, nil
}

// Affected returns those scripts of a deploy that it changes, and the unchanged ones that use their
// objects or define objects that they use. The others were checked when they were deployed.
func Affected(t *luafsm.Trial, scripts []command.Script) []command.Script {
	changed, used := changedScripts(t), map[string]bool{}
	if len(changed) == 0 { // the deploy has failed, or changes nothing
		return slices.DeleteFunc(slices.Clone(scripts), func(s command.Script) bool { return slices.Contains(t.Before.Scripts(), s) })
	}
	definers := func(s command.Script) (names []string) {
		for object := range foreignObjects(t.After, s) {
			_, script := t.After.Methods(object)
			names = append(names, script)
		}
		return names
	}
	for _, s := range scripts {
		if changed[s.Name] {
			for _, script := range definers(s) {
				used[script] = true
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(scripts), func(s command.Script) bool {
		return !changed[s.Name] && !used[s.Name] && !slices.ContainsFunc(definers(s), func(script string) bool { return changed[script] })
	})
}

// changedScripts returns the names of the scripts that a deploy adds or changes.
func changedScripts(t *luafsm.Trial) map[string]bool {
	changed := map[string]bool{}
	for _, s := range t.After.Scripts() {
		if !slices.Contains(t.Before.Scripts(), s) {
			changed[s.Name] = true
		}
	}
	return changed
}

// Report completes the report of a deploy, given its trial and the scripts that it carries. It
// adds the diagnostics and the trial's preview, and removes what the scripts' comments silence.
func Report(t *luafsm.Trial, scripts []command.Script, report []string) []string {
	complete, _ := completeReport(t, scripts, report, scriptCache{})
	return complete
}

func completeReport(t *luafsm.Trial, scripts []command.Script, report []string, cache scriptCache) (lines []string, found []diag.Diagnostic) {
	var all diag.Collector
	for _, s := range t.After.Scripts() {
		all.Honour(s.Name, s.Source)
	}
	for _, s := range scripts {
		all.AddUnknownCodes(s.Name)
	}
	all.Add(spareDeployed(t, withoutLostSchemas(ownWarnings(t, scripts, cache), t.Risks))...)
	all.Add(hiddenRequires(scripts, t.After, cache)...)
	all.Add(brokenCalls(t, cache)...)
	all.Add(changedPcalls(t, cache)...)
	all.Add(t.Risks...)
	all.Add(omissionRisks(t, cache)...)
	lines = diag.Lines(all.List())
	for _, line := range report { // its warnings are replicated results, so they can only be text
		if d, ok := diag.Parse(line); !ok || !all.Silences(d) {
			lines = append(lines, line)
		}
	}
	return append(lines, t.Preview...), all.List()
}

// spareDeployed turns the risks that the cluster already runs with into warnings, so that they don't
// stop another change: those in a script whose source stays, and the stray words of existing indexes.
func spareDeployed(t *luafsm.Trial, found []diag.Diagnostic) []diag.Diagnostic {
	changed := changedScripts(t)
	for i, d := range found {
		if !changed[d.File] || (d.Code == diag.StrayIndexWord && !slices.ContainsFunc(t.AddedIndexes(), hasWordAsField)) {
			found[i] = d.AsWarning()
		}
	}
	return found
}

// ownWarnings returns the warnings about the scripts of a deploy. The types that they name may be
// declared in their modules. A module's types may also be declared by the scripts that require it, so
// its annotations are checked only if all of those are present.
func ownWarnings(t *luafsm.Trial, scripts []command.Script, cache scriptCache) []diag.Diagnostic {
	present := withModules(scripts, t.After.Scripts(), cache)
	hasAbsentUser := map[string]bool{}
	for _, s := range t.After.Scripts() {
		if !slices.ContainsFunc(present, named(s.Name)) {
			for _, module := range t.After.Modules(s.Name) {
				hasAbsentUser[module] = true
			}
		}
	}
	return slices.DeleteFunc(warnings(present, objectsOf(t), cache), func(d diag.Diagnostic) bool {
		return !slices.ContainsFunc(scripts, named(d.File)) || (d.Code == diag.BadAnnotation && hasAbsentUser[d.File])
	})
}

// diagnostic gives a finding a code.
func diagnostic(code diag.Code, f luafsm.Finding) diag.Diagnostic {
	return diag.New(code, "%s", f.Text).At(f.File, f.Line, f.Col)
}

func named(name string) func(command.Script) bool {
	return func(s command.Script) bool { return s.Name == name }
}
