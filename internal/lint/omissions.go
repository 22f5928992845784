package lint

import (
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/lua/luatoken"
	"github.com/syncsh/syncsh/luafsm"
)

// A trial reports all that a new init sets and an existing object would lack. This file decides which of that is a
// risk, and finds the line that sets it. A field is excused only if:
//
//   - it starts as false, and no code compares it with false;
//   - the schema makes it optional;
//   - a method reads it as self.x or CONSTANT; or
//   - a method assigns it when it is nil, and not just to turn a switch back on.
//
// A mere test for nil is no excuse, since it may skip a check that new objects make.

// Unexcused returns the omissions that put an existing object at risk, each with the line that sets it. If several
// scripts have the same name, the first counts.
func Unexcused(omissions []luafsm.Omission, scripts []command.Script) []luafsm.Omission {
	return unexcused(omissions, scripts, scriptCache{})
}

func unexcused(omissions []luafsm.Omission, scripts []command.Script, cache scriptCache) (risks []luafsm.Omission) {
	uses := map[string]*objectUses{}
	for _, o := range omissions {
		u := uses[o.Prototype]
		if u == nil {
			u = usesOf(o, omissions, scripts, cache)
			uses[o.Prototype] = u
		}
		switch o.Kind {
		case luafsm.OmittedField:
			if !u.excuses(o) {
				risks = append(risks, u.atAssignment(o))
			}
		case luafsm.OmittedTimer:
			o, _ = u.atLiteral(o)
			risks = append(risks, o)
		case luafsm.OmittedEntry:
			// A computed key, such as the id of a job, differs from one run to the next. So nothing shows that migrate
			// has left it out. One call may set several entries.
			o, isLiteral := u.atLiteral(o)
			if isLiteral && !slices.ContainsFunc(risks, func(r luafsm.Omission) bool { return isSameEntry(r, o) }) {
				risks = append(risks, o)
			}
		}
	}
	return risks
}

func isSameEntry(a, b luafsm.Omission) bool {
	return a.Kind == b.Kind && a.Prototype == b.Prototype && a.Path[0] == b.Path[0] && last(a.Path) == last(b.Path)
}

func last(path []string) string { return path[len(path)-1] }

// omissionRisks returns the diagnostics about the omissions of a deploy.
func omissionRisks(t *luafsm.Trial, cache scriptCache) (out []diag.Diagnostic) {
	for _, o := range unexcused(t.Omissions, t.After.Scripts(), cache) {
		out = append(out, diag.New(diag.UnmigratedField, "%s", o.Text()).At(o.Script, o.Line, 1))
	}
	return out
}

// objectUses has what the code of one prototype does with its fields.
type objectUses struct {
	inInit, inMethods []fieldUse
	missing           []fieldPath // the fields that the existing objects lack
	literals          map[string]literalPlace
}

type literalPlace struct {
	script string
	line   int
	inInit bool
}

// usesOf reads the scripts that define the prototype of an omission, and their modules.
func usesOf(o luafsm.Omission, all []luafsm.Omission, scripts []command.Script, cache scriptCache) *objectUses {
	var own []command.Script
	for _, name := range []string{o.Script, o.ObjectScript} {
		if s, ok := command.FindScript(scripts, name); ok && !slices.Contains(own, s) {
			own = append(own, s)
		}
	}
	own = withModules(own, scripts, cache)
	functions := readFields(own, cache)

	u := &objectUses{literals: map[string]literalPlace{}}
	lastLine := o.Line
	for _, f := range functions.all {
		switch {
		case len(f.params) == 0:
		case f.script == o.Script && f.expr.Line() == o.Line && (f.name == "init" || f.method == 0):
			u.inInit = functions.expand(u.inInit, f.params[0])
			lastLine = max(lastLine, f.expr.LastLine())
		case f.isMethodOf(o.Prototype), o.HasMethod(f.script, f.expr.Line(), f.params[0].name):
			u.inMethods = functions.expand(u.inMethods, f.params[0])
		}
	}
	for _, other := range all {
		if other.Kind == luafsm.OmittedField && other.Prototype == o.Prototype {
			u.missing = append(u.missing, other.Path)
		}
	}
	for _, s := range own {
		u.addLiterals(s, func(line int) bool { return s.Name == o.Script && o.Line <= line && line <= lastLine })
	}
	return u
}

// addLiterals notes the first line with each string, preferably in init. A name after a dot counts as a string with that dot.
func (u *objectUses) addLiterals(s command.Script, inInit func(line int) bool) {
	line, previous := 1, []string{"", ""}
	for _, token := range luatoken.All(PlainSource(s.Source)) {
		literal := ""
		if token.IsString() {
			literal = strings.Trim(token.Text, `"'`)
		} else if previous[1] == "." && token.IsCode() {
			literal = previous[0] + "." + token.Text
		}
		if known, ok := u.literals[literal]; literal != "" && (!ok || (!known.inInit && inInit(line))) {
			u.literals[literal] = literalPlace{s.Name, line, inInit(line)}
		}
		if token.IsCode() {
			previous[0], previous[1] = previous[1], token.Text
		}
		line += strings.Count(token.Text, "\n")
	}
}

// atLiteral moves an omission to the line that spells out its last key, and reports whether there is one.
func (u *objectUses) atLiteral(o luafsm.Omission) (luafsm.Omission, bool) {
	at, ok := u.literals[last(o.Path)]
	if !ok && len(o.Path) > 1 {
		at, ok = u.literals[strings.Join(o.Path[len(o.Path)-2:], ".")]
	}
	if ok {
		o.Script, o.Line = at.script, at.line
	}
	return o, ok
}

// atAssignment moves an omission to the line that sets its field, or else the innermost table around that field.
func (u *objectUses) atAssignment(o luafsm.Omission) luafsm.Omission {
	for path := fieldPath(o.Path); len(path) > 0; path = path[:len(path)-1] {
		for _, same := range []func(fieldPath, fieldPath) bool{slices.Equal[fieldPath], fieldPath.covers} {
			if i := slices.IndexFunc(u.inInit, func(use fieldUse) bool { return use.assigns() && same(use.path, path) }); i >= 0 {
				o.Script, o.Line = u.inInit[i].script, u.inInit[i].line
				return o
			}
		}
	}
	return o
}

func (u *objectUses) excuses(o luafsm.Omission) bool {
	if o.Optional || (o.StartsFalse && !u.has(comparedWithFalse, o.Path)) || u.has(defaulted, o.Path) {
		return true
	}
	// "if not self.open then self.open = true end" turns a switch back on, which nil has turned off.
	isSwitch := u.has(setFalse, o.Path) && !u.has(comparedWithNil, o.Path)
	return slices.ContainsFunc(u.inMethods, func(use fieldUse) bool {
		if isSwitch && use.kind == setTrue {
			return false
		}
		return use.assigns() && use.ifNil != nil && use.path.covers(o.Path) && (use.fills() || u.fillsWithAnother(use))
	})
}

func (u *objectUses) has(kind useKind, path fieldPath) bool {
	return slices.ContainsFunc(u.inMethods, func(use fieldUse) bool { return use.kind == kind && use.path.covers(path) })
}

// fillsWithAnother reports whether an assignment belongs to a branch that fills another missing field, as in:
// if not self.tags then self.tags, self.count = {}, 0 end.
func (u *objectUses) fillsWithAnother(use fieldUse) bool {
	fillsTested := func(other fieldUse) bool { return other.fills() && slices.Equal(other.path, use.ifNil) }
	return use.kind != updated && slices.ContainsFunc(u.missing, use.ifNil.covers) && slices.ContainsFunc(u.inMethods, fillsTested)
}
