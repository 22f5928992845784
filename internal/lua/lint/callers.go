package lint

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/luafsm"
)

// brokenCallsMax limits the warnings about broken calls in one report.
const brokenCallsMax = 20

// failingCall replaces command.BrokenCall in the warnings that must not stop a rollback. Clients
// refuse a rollback for each BrokenCall, and these calls have never prevented one.
const failingCall = command.Warning + "this deploy leaves a call that would fail: "

// CallOf returns a warning of BrokenCalls without its prefix, so that it starts with the position.
func CallOf(warning string) string {
	return strings.TrimPrefix(strings.TrimPrefix(warning, command.BrokenCall), failingCall)
}

// BrokenCalls returns a warning for each call from one script to another that a deploy would
// break: its method or module function is missing, or can't be called from there, or it
// has too few or too many arguments, or it uses a field that is removed. Check
// can't see these, because it is given only the scripts being deployed. Calls that were
// broken before are reported only if the deploy changes their script or creates their object.
//
// The findings in ignored are about code that still runs: it passes an argument that its method no
// longer takes, or reads nil from a module. They also have the wrong calls
// that only loading the script reveals.
func BrokenCalls(t *luafsm.Trial) (warnings []string, ignored []luafsm.Finding) {
	return brokenCalls(t, scriptCache{})
}

func brokenCalls(t *luafsm.Trial, given scriptCache) (warnings []string, ignored []luafsm.Finding) {
	affected := mayRequireChanged(t)
	if len(affected) == 0 {
		return nil, nil
	}
	counts := map[string]int{} // of the warnings, by prefix
	for _, s := range t.After.Scripts() {
		changed := !slices.Contains(t.Before.Scripts(), s)
		cache := scriptCache{s: given[s]} // so that the other deployed scripts are not all kept
		found, failing, doubtful := brokenMethodCalls(t, s, changed, cache)
		ownFailing, ownDoubtful := brokenOwnCalls(t, s, changed, cache)
		failing, doubtful = append(failing, ownFailing...), append(doubtful, ownDoubtful...)
		if !changed {
			retired, _ := withoutDoubtful(retiredFields(t, s)) // opaqueFields has the notes
			failing = append(failing, retired...)
		} else {
			doubtful = append(doubtful, missingOwnFields(t, s)...)
		}
		failing = slices.Concat(failing, fieldsTurnedMethods(t, s, found), lostPrototypes(t, s, changed, cache))
		if affected[s.Name] && strings.Contains(s.Source, "require") {
			broken, absent := brokenModuleCalls(t, s, changed)
			found, doubtful = append(found, broken...), append(doubtful, absent...)
		}
		ignored = append(ignored, limited(doubtful, max(brokenCallsMax-len(ignored), 0))...)
		found = append(found, removedFields(t, s)...)
		for i, f := range slices.Concat(found, failing) {
			prefix := command.BrokenCall
			if i >= len(found) {
				prefix = failingCall
			}
			// Each kind has its own limit, or failing calls could hide one that must stop a rollback.
			if counts[prefix]++; counts[prefix] <= brokenCallsMax {
				warnings = append(warnings, prefix+f.String())
			} else if counts[prefix] == brokenCallsMax+1 {
				warnings = append(warnings, prefix+"and more")
			}
		}
	}
	return warnings, ignored
}

// mayRequireChanged returns the names of the changed scripts, and of those that may require one,
// directly or indirectly. It searches their text, to avoid parsing every deployed script.
func mayRequireChanged(t *luafsm.Trial) map[string]bool {
	affected := map[string]bool{}
	var todo []string
	for _, s := range t.After.Scripts() {
		if !slices.Contains(t.Before.Scripts(), s) {
			affected[s.Name], todo = true, append(todo, s.Name)
		}
	}
	requiring := slices.DeleteFunc(slices.Clone(t.After.Scripts()), func(s command.Script) bool { return !strings.Contains(s.Source, "require") })
	for ; len(todo) > 0; todo = todo[1:] {
		for _, s := range requiring {
			if !affected[s.Name] && strings.Contains(s.Source, strings.TrimSuffix(todo[0], ".lua")) {
				affected[s.Name], todo = true, append(todo, s.Name)
			}
		}
	}
	return affected
}

// methodsByObject holds the methods of the objects that a script takes from other scripts.
type methodsByObject map[string]map[string]command.MethodKind

// foreignObjects returns the objects of other scripts, and the created instances, whose names appear
// in s. It does not parse s, because it examines every deployed script.
func foreignObjects(o luafsm.Outline, s command.Script) methodsByObject {
	objects := methodsByObject{}
	seen := map[string]bool{}
	for word := range luacode.Words(s.Source) {
		if seen[word] {
			continue
		}
		seen[word] = true
		if methods, script := o.Methods(word); methods != nil && (script != s.Name || o.Created(word)) {
			objects[word] = methods
		}
	}
	return objects
}

// brokenMethodCalls returns the calls in s that the deploy breaks. Those in failing are reported
// as failingCall. Those in ignored lose or lack an argument, but may still work.
func brokenMethodCalls(t *luafsm.Trial, s command.Script, changed bool, cache scriptCache) (found, failing, ignored []luafsm.Finding) {
	var before methodsByObject
	if !changed {
		before = foreignObjects(t.Before, s)
	}
	after := foreignObjects(t.After, s)
	// If s only names an object that the deploy creates, its calls were failing already, so they
	// must not stop a rollback.
	isNew := func(object string) bool { return before[object] == nil }
	onlyNew := !changed && !mentionsLost(t, s, before, after)
	if len(after) == 0 || onlyNew && !slices.ContainsFunc(slices.Collect(maps.Keys(after)), isNew) {
		return nil, nil, nil
	}
	src := cache.source(s)
	if src == nil {
		return nil, nil, nil
	}
	c := checkAmong(src, after)
	found = c.findings
	if len(found) > 0 {
		old := checkAmong(src, before).findings
		usual := newChecker(src, map[string]*checked{}, noObject)
		usual.usualFormOnly = true // the calls in other methods have never prevented a rollback; see below
		usual.runAmong(after)
		found = slices.DeleteFunc(found, func(f luafsm.Finding) bool {
			return slices.Contains(old, f) || !onlyNew && !slices.Contains(usual.findings, f)
		})
	}
	client, used := c.clientOnly(), c.methodUse()
	for _, r := range c.reaching {
		var text string
		onlyWarn := r.async || r.at != ""
		was, _ := t.Before.Methods(r.object) // unlike before, also if s has changed
		clientOnly := c.atClient(r.fn, nil, client)
		atClient := clientOnly || c.mayRunAtClient(r.fn, used)
		switch {
		case r.member == "" || after[r.object] == nil:
			continue
		case (before[r.object][r.member] != 0 || (r.async || r.watched) && isNew(r.object)) && after[r.object][r.member] == 0: // also as a value, as in pcall(stock.take, stock)
			text = r.object + " has no method '" + r.member + "'"
		case after[r.object][r.member] == 0 && (r.passesSelf && was[r.member] != 0 || r.called && changed && !c.mayHoldFunction(r.member)):
			text, onlyWarn = r.object+" has no method '"+r.member+"'", true
		case t.After.Private(r.object, r.member) && (changed || !t.Before.Private(r.object, r.member)) && atClient:
			onlyWarn = onlyWarn || !clientOnly
			text = r.object + ":" + r.member + privateAtClient
		case r.forbidden(after[r.object][r.member], used) != "":
			if !(isNew(r.object) && (r.called || r.watched)) && (was[r.member] == 0 || r.forbidden(was[r.member], used) != "") {
				continue
			}
			text, onlyWarn = r.forbidden(after[r.object][r.member], used), true
		case r.rejectedBy(t.After, used):
			if !changed && r.rejectedBy(t.Before, used) {
				continue
			}
			text, onlyWarn = r.surplusText(t.After, isRejected), true
		case before[r.object][r.member] != 0 && r.exceeds(t.After) && takesFewer(t, r.object, r.member):
			ignored = append(ignored, r.finding(src, r.surplusText(t.After, isIgnored)))
			continue
		case r.counted && was[r.member] != 0 && r.args < t.After.Required(r.object, r.member):
			checked := t.After.Strict(r.object, r.member) && atClient
			omittedBefore := r.args < t.Before.Required(r.object, r.member)
			onlyWarn = onlyWarn || r.indirect || omittedBefore || changed
			// The call may well still work if it did without an earlier argument, or if only an
			// annotation changes.
			tolerated := omittedBefore && (!checked || t.Before.Strict(r.object, r.member))
			if tolerated || !checked && t.KeepsCode(r.object, r.member) {
				if n := t.After.Required(r.object, r.member); !changed && n > t.Before.Required(r.object, r.member) {
					ignored = append(ignored, r.finding(src, argumentText(r.object+":"+r.member, n, isMissing, t.After.Params(r.object, r.member))))
				}
				continue
			}
			text = fmt.Sprintf("%s:%s%s%d", r.object, r.member, nowRequires, t.After.Required(r.object, r.member))
		default:
			continue
		}
		switch f := r.finding(src, text); {
		case slices.Contains(found, f):
		case onlyWarn:
			failing = append(failing, f)
		default:
			found = append(found, f)
		}
	}
	if onlyNew {
		return nil, append(found, failing...), ignored
	}
	return found, failing, ignored
}

// membersUsedBefore returns the members of other scripts' objects that the named script used before
// the deploy.
func membersUsedBefore(t *luafsm.Trial, script string) map[callee]bool {
	at := slices.IndexFunc(t.Before.Scripts(), named(script))
	if at < 0 {
		return nil
	}
	old := t.Before.Scripts()[at]
	src, f := luafsm.Parse(old)
	if f != nil {
		return nil
	}
	used := map[callee]bool{}
	for _, r := range checkAmong(src, foreignObjects(t.Before, old)).reaching {
		used[callee{object: r.object, name: r.member}] = true
	}
	return used
}

// fieldsTurnedMethods finds the uses in s of a field of another script's object, where the deploy adds
// a method of that name. A script that also calls the method is taken to be testing for it, and one
// that is new to the name to mean the method. The positions in reported are left out.
func fieldsTurnedMethods(t *luafsm.Trial, s command.Script, reported []luafsm.Finding) (found []luafsm.Finding) {
	after, added := foreignObjects(t.After, s), map[callee]bool{}
	for object, methods := range after {
		before, _ := t.Before.Methods(object)
		for name := range methods {
			if before != nil && before[name] == 0 && strings.Contains(s.Source, name) {
				added[callee{object: object, name: name}] = true
			}
		}
	}
	if len(added) == 0 {
		return nil
	}
	src, f := luafsm.Parse(s)
	if f != nil {
		return nil
	}
	uses := checkAmong(src, after).reaching
	for _, r := range uses {
		if r.called || r.watched || r.passesSelf {
			delete(added, callee{object: r.object, name: r.member})
		}
	}
	usedBefore := membersUsedBefore(t, s.Name)
	for _, r := range uses {
		if member := (callee{object: r.object, name: r.member}); added[member] && usedBefore[member] {
			found = append(found, r.finding(src, r.object+"."+r.member+" is used as a field, but becomes a method"))
		}
	}
	return slices.DeleteFunc(found, func(f luafsm.Finding) bool {
		return slices.ContainsFunc(reported, func(r luafsm.Finding) bool { return r.Line == f.Line && r.Col == f.Col })
	})
}

// lostPrototypes finds the calls in s that create an instance of an object that the deploy leaves
// without a definition. Unless s is changed, the object must have had one before.
func lostPrototypes(t *luafsm.Trial, s command.Script, changed bool, cache scriptCache) (found []luafsm.Finding) {
	isLost := func(object string) bool {
		return (changed || t.Before.Prototype(object) != "") && t.After.Prototype(object) == ""
	}
	if !slices.ContainsFunc(slices.Collect(luacode.Words(s.Source)), isLost) {
		return nil
	}
	c := cache.walked(s)
	if c == nil {
		return nil
	}
	for _, r := range c.reaching {
		if r.prototype && isLost(r.object) {
			text := "no script defines " + r.object + ", so it can't have instances"
			if t.Before.Prototype(r.object) != "" {
				text = "no script defines " + r.object + " any more, so it can't have new instances"
			}
			found = append(found, r.finding(c.src, text))
		}
	}
	return found
}

// exceeds reports whether r is a call with more arguments than its method takes in o.
func (r reference) exceeds(o luafsm.Outline) bool {
	return exceeds(r.least, o.Params(r.object, r.member))
}

// misfits reports whether r is a call with too many or too few arguments for its method in o.
func (r reference) misfits(o luafsm.Outline) bool {
	return r.exceeds(o) || r.counted && r.args < o.Required(r.object, r.member)
}

// rejectedBy reports whether a client may make the call r, and o would reject it for its surplus arguments.
func (r reference) rejectedBy(o luafsm.Outline, used methodUse) bool {
	return o.Strict(r.object, r.member) && used[r.fn][command.Local] != "" && r.exceeds(o)
}

func (r reference) surplusText(o luafsm.Outline, verdict string) string {
	params := o.Params(r.object, r.member)
	return argumentText(r.object+":"+r.member, len(params)+1, verdict, params)
}

// mentionsLost reports whether s contains the name of a method whose callers the deploy may
// break. This saves parsing the scripts that a deploy can't have broken.
func mentionsLost(t *luafsm.Trial, s command.Script, before, after methodsByObject) bool {
	for object, methods := range before {
		for name, kind := range methods {
			if strings.Contains(s.Source, name) && (after[object][name] != kind || restricts(t, object, name)) {
				return true
			}
		}
	}
	return false
}

// restricts reports whether a method becomes private or strict, requires more arguments or takes fewer.
func restricts(t *luafsm.Trial, object, method string) bool {
	hidden := t.After.Private(object, method) && !t.Before.Private(object, method)
	strict := t.After.Strict(object, method) && !t.Before.Strict(object, method)
	return hidden || strict || takesFewer(t, object, method) || t.After.Required(object, method) > t.Before.Required(object, method)
}

func takesFewer(t *luafsm.Trial, object, method string) bool {
	was, is := t.Before.Params(object, method), t.After.Params(object, method)
	return !slices.Contains(is, "...") && (len(is) < len(was) || slices.Contains(was, "..."))
}

// untrackedCalls returns a note for each call that a deploy may break without BrokenCalls noticing.
// Its script names an object whose method is removed or restricted, and calls a method of that
// name on a value that the checker can't identify, such as an element of a table. Or it uses the
// method in a function that none of its own methods uses, as in a module, so the caller is unknown.
func untrackedCalls(t *luafsm.Trial) (notes []string) {
	for _, s := range t.After.Scripts() {
		before, after := foreignObjects(t.Before, s), foreignObjects(t.After, s)
		if !mentionsLost(t, s, before, after) {
			continue
		}
		src, f := luafsm.Parse(s)
		if f != nil {
			continue
		}
		c := checkAmong(src, after)
		used, named := c.methodUse(), map[string]bool{}
		note := func(r reference, text string) { notes = append(notes, "not checked: "+r.finding(src, text).String()) }
		for _, r := range c.reaching {
			if before[r.object] == nil {
				continue
			}
			named[r.object] = true
			if used[r.fn] == nil && before[r.object][r.member] != 0 && after[r.object][r.member] != 0 && r.dependsOnCaller(t, before, after) {
				note(r, "whether the callers of this function may still call "+r.object+":"+r.member+", which the deploy changes")
			}
		}
		for _, object := range slices.Sorted(maps.Keys(named)) {
			for _, r := range c.untracked {
				if kind := before[object][r.member]; kind != 0 && (after[object][r.member] != kind || restricts(t, object, r.member)) && len(notes) <= brokenCallsMax {
					note(r, "whether this calls "+object+":"+r.member+", which the deploy removes or changes")
				}
			}
		}
		if len(notes) > brokenCallsMax {
			return append(notes[:brokenCallsMax], "not checked: more such calls")
		}
	}
	return notes
}

// dependsOnCaller reports whether the deploy breaks r for some kinds of calling method, but not for others.
func (r reference) dependsOnCaller(t *luafsm.Trial, before, after methodsByObject) bool {
	was, is := before[r.object][r.member], after[r.object][r.member]
	return is != was && is != command.QueryOnly && was != command.Local ||
		t.After.Private(r.object, r.member) && !t.Before.Private(r.object, r.member) ||
		t.After.Strict(r.object, r.member) && r.misfits(t.After) && !(t.Before.Strict(r.object, r.member) && r.misfits(t.Before))
}

// checkAmong checks a script as if the given objects were defined along with it.
func checkAmong(src *luafsm.Source, objects methodsByObject) *checker {
	c := newChecker(src, map[string]*checked{}, noObject)
	c.runAmong(objects)
	return c
}

// checkWithHelpers is like checkAmong, but also follows the state into the script's helpers.
func checkWithHelpers(src *luafsm.Source, objects methodsByObject) *checker {
	c := newChecker(src, map[string]*checked{}, noObject)
	c.collectAmong(objects)
	c.followHelpers()
	for f, use := range c.helperUses { // one method can't stand for both migrate and the others
		c.helperUses[f] = helperUse{params: use.params}
	}
	c.run()
	return c
}

func (c *checker) runAmong(objects methodsByObject) {
	c.collectAmong(objects)
	c.run()
}

func (c *checker) collectAmong(objects methodsByObject) {
	c.collect()
	for name, methods := range objects {
		if c.objects[name] == nil {
			c.objects[name] = &checked{name: name, methods: methods, fields: map[string]bool{}}
		}
	}
}
