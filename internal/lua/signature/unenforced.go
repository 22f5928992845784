package signature

import (
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
)

// This file warns of text that a strict object accepts, although it probably means something
// that is not enforced. These are guesses, so they never fail a deploy.

// A tail is what follows a type, or the name of a class, on its line. It is only a remark.
type tail struct {
	text string
	position
	glued bool // no space precedes it
}

// noteTail records the rest of the line, unless it is marked as a remark.
func (p *parser) noteTail() {
	if p.fault == nil && !p.atEnd() && p.rest()[0] != '@' {
		glued := p.at > 0 && !strings.Contains(spaces, p.line()[p.at-1:p.at])
		p.tails = append(p.tails, tail{trimSpace(p.rest()), p.here(), glued})
	}
}

var (
	// punctuation matches the usual ways to start a remark directly after a type.
	punctuation = regexp.MustCompile(`^[,;:.](\s|$)`)
	// moreSyntax matches a tail that starts like a type or an operator.
	moreSyntax = regexp.MustCompile(`^([,;]\s*)?([&{"']|:\s*\{|:\s*["'][^"']*["']\s*\||<:|(extends|implements)\s|or\s+["'])`)
	// bound matches a tail that starts with a comparison, as in ">= 0" and "(< 100)".
	bound = regexp.MustCompile(`^[,;(]?\s*([<>]=?|[~!]=|≤|≥)\s*-?\d`)
	// interval matches a tail that starts with a range, as in "1..10", "(1-10)", "from 1 to 10",
	// "[0, 1]" and "max 10". A date is none.
	interval = regexp.MustCompile(`^[,;:]?\s*[(\[]?\s*(?:(?:in|from|between|range)\s+[(\[]?)?` +
		`(?:-?[\d.]*\d\s*(?:\.\.+|[-–…]|to|and)\s*-?[\d.]*\d(?:$|[^-\w])|-?[\d.]*\d\s*,\s*-?[\d.]*\d\s*[)\]]|(?:min|max)[\s:=]+-?\d)`)
	// elements matches a tail that starts by naming a type in the plural, as in "of strings".
	elements = regexp.MustCompile(`^\(?of\s+([\w.]+)s\b`)
	// moreTypes matches a tail that ends with its first possible type name, as in "or string",
	// "of Item", "(Parent)" and ", next integer".
	moreTypes = regexp.MustCompile(`^(?:[,;]\s*(?:\w+\??\s+)?|(?:or|and|of)\s+|[(/]\s*)?([\w.]+)(?:\[\]|[?)])*\s*(?:#|--|$)`)
)

// continuesType reports whether a tail reads as more of the type rather than as prose.
func (c *checker) continuesType(t tail) bool {
	if t.glued && !punctuation.MatchString(t.text) || moreSyntax.MatchString(t.text) {
		return true
	}
	return c.capturesType(moreTypes, t)
}

// capturesType reports whether a pattern matches a tail, and its group is the name of a type.
func (c *checker) capturesType(pattern *regexp.Regexp, t tail) bool {
	m := pattern.FindStringSubmatch(t.text)
	if m == nil {
		return false
	}
	_, isBuiltin := builtin[m[1]]
	return isBuiltin || len(c.declared[m[1]]) > 0
}

// covering returns the basic type in t that allows choice, if choice is a literal.
func covering(t, choice Type) (wide Type, ok bool) {
	if t.Kind == Union {
		for _, part := range t.Of {
			if wide, ok = covering(part, choice); ok {
				break
			}
		}
		return wide, ok
	}
	switch value := choice.Value.(type) {
	case string:
		ok = t.Kind == String
	case float64:
		ok = t.Kind == Number || t.Kind == Integer && value == math.Trunc(value)
	}
	return t, ok || t.Kind == Any && choice.Kind == Literal
}

// absorbs reports whether the last alternative of a union makes the first pointless, as when a
// remark is set off with "|". A plain "integer|number" is just a common way to write number.
func absorbs(last, first Type, textFollows bool) bool {
	if last.Kind == Any {
		return last.Unchecked == "" && first.Kind != Any && first.Kind != Nil
	}
	return textFollows && last.Kind == Number && first.Kind == Integer
}

// tails reports the remarks in a run that seem to be part of a type, and the choices that seem
// to narrow one. As in LuaLS, choices only add to the type above them.
func (c *checker) tails(s *script, r *run) {
	for _, a := range r.annotations {
		if a.tag == "return" || a.fault != nil {
			continue
		}
		if a.moot != nil {
			c.report(s, a.moot.position, "@%s: these choices are not enforced, because they only add to the type %s; remove it, or write them on its line to allow any value", a.tag, a.moot.name)
		}
		if a.absorbs != nil {
			c.report(s, a.absorbs.position, "@%s: '%s' after | is a type, so the type before it is not enforced; start a remark with #", a.tag, a.absorbs.name)
		}
		advice := "join alternatives with |"
		if a.tag == "class" {
			advice = "write ---@class " + a.name + ": Parent to inherit"
		} else if a.tag == "generic" {
			advice = "write a constraint as ---@generic T: A|B"
		}
		for _, t := range a.tails {
			const text = "@%s: '%.40s' is only a remark, and is not checked; %s, or start the remark with #"
			switch {
			case bound.MatchString(t.text), interval.MatchString(t.text):
				c.report(s, t.position, text, a.tag, t.text, "check the range in the method")
			case c.capturesType(elements, t):
				c.report(s, t.position, text, a.tag, t.text, "write the type as V[] or table<K, V>")
			case c.continuesType(t):
				c.report(s, t.position, text, a.tag, t.text, advice)
			}
		}
	}
}

// paramsInBodies reports a @param that is written below its method's first line, as a docstring would
// be. A deploy rejects that, unless a loop or a function follows, which may have annotations of its own.
func (c *checker) paramsInBodies(s *script, methods []Method) {
	seen := map[int]bool{} // lines
	for _, f := range methods {
		if !f.Strict || f.Line == 0 || seen[f.Line] || strings.HasSuffix(s.codeAt(f.Line), "end") {
			continue
		}
		seen[f.Line] = true
		first := f.Line + 1 // the first line of its body
		for first < len(s.code) && s.code[first] == "" {
			first++
		}
		declared := words(ownVariables.FindString(s.codeAt(first)))
		if len(declared) == 0 {
			continue
		}
		for _, r := range s.groups[first] {
			for _, a := range r.annotations {
				if a.tag == "param" && a.fault == nil && slices.Contains(f.Params, a.fields[0].Name) && !slices.Contains(declared, a.fields[0].Name) {
					c.reportDetached(s, &a)
				}
			}
		}
	}
}

// ownVariables matches the head of a loop or a function, up to the end of the variables that it declares.
var ownVariables = regexp.MustCompile(`\bfor\b.*?(\bin\b|=)|\bfunction\b[^)]*`)

// exposedTypes returns the names of the types in the annotations of strict objects' methods.
func (c *checker) exposedTypes(methods []Method) map[string]bool {
	exposed := map[string]bool{}
	for _, f := range methods {
		if s := c.byName[f.Script]; s != nil && f.Strict && f.Kind != command.Local && f.Line > 0 {
			for _, r := range s.groups[f.Line] {
				for _, a := range r.annotations {
					for _, u := range a.used {
						exposed[u.name] = true
					}
				}
			}
		}
	}
	return exposed
}

// hiddenFields reports "@field private" in the class that describes an object, or in an exposed one,
// except for the methods that are private anyway.
func (c *checker) hiddenFields(s *script, r *run, private, exposed map[string]bool) {
	isExposed := func(a annotation) bool { return a.tag == "class" && exposed[a.name] }
	if !slices.Contains(words(s.codeAt(r.target)), "object") && !slices.ContainsFunc(r.annotations, isExposed) {
		return
	}
	for _, a := range r.annotations {
		if hides(a.visibility) && len(a.fields) == 1 && !private[a.fields[0].Name] {
			c.report(s, a.position, "@field %s does not hide %s from clients; only ---@private above a strict object's method does", a.visibility, a.fields[0].Name)
		}
	}
}

// builtinNames reports the declarations that no annotation can refer to, because their name means a
// built-in type.
func (c *checker) builtinNames(s *script, r *run) {
	for _, a := range r.annotations {
		if _, isBuiltin := builtin[a.name]; isBuiltin {
			c.report(s, a.position, "@%s %s has no effect, because %[2]s always means the built-in type; choose another name", a.tag, a.name)
		}
	}
}

// literalChoice matches the start of a line such as `---| "left"`.
var literalChoice = regexp.MustCompile(`^\s*\|[>+\s]*(["']|-?\d)`)

// firstLooseChoice returns the position of a choice that comes before any annotation in a run.
func firstLooseChoice(lines []comment) (at position, ok bool) {
	for _, c := range lines {
		if isAnnotation(c) {
			break
		}
		if isChoice(c) && literalChoice.MatchString(c.text) {
			return position{c.line, c.col + 1}, true
		}
	}
	return at, false
}

// choicesInPlainComments returns the positions of lines such as `--| "left"` and `----| "left"` that
// come after an annotation in a run.
func choicesInPlainComments(lines []comment) (found []position) {
	first := slices.IndexFunc(lines, isAnnotation)
	if first < 0 {
		return nil
	}
	for _, c := range lines[first:] {
		text := strings.TrimLeft(c.text, "-")
		isWellFormed := c.form == docForm && text == c.text
		isSwitchedOff := strings.HasPrefix(c.text, "--") && c.form == docForm
		if !isWellFormed && !isSwitchedOff && c.form != deadForm && literalChoice.MatchString(text) {
			found = append(found, position{c.line, c.col + 1})
		}
	}
	return found
}

// rowOfLiterals matches a line such as `---| "left" |`, which isChoice takes for a row of a table.
var rowOfLiterals = regexp.MustCompile(`^\s*(\|\s*("[^"]*"|'[^']*'|-?\d+)\s*)+\|\s*$`)

// choicesLikeRows returns the positions of such lines that directly follow an annotation or a choice.
func choicesLikeRows(lines []comment) (found []position) {
	for i := 1; i < len(lines); i++ {
		if c, above := lines[i], lines[i-1]; c.form == docForm && (isAnnotation(above) || isChoice(above)) && !isChoice(c) && rowOfLiterals.MatchString(c.text) {
			found = append(found, position{c.line, c.col + 1})
		}
	}
	return found
}

// inlineType matches a comment that gives the type of the value beside it.
var inlineType = regexp.MustCompile(`^[-\s]*@(type|as)\b`)

// inlineTypes reports types that are written in the parameter lists of strict objects' methods.
func (c *checker) inlineTypes(s *script, source command.Script, methods []Method) {
	heads := map[int]bool{} // lines
	for _, f := range methods {
		if f.Strict {
			s.addHead(heads, f.Line)
		}
	}
	_, comments := split(source.Source)
	lines := strings.Split(source.Source, "\n")
	inBody := func(c comment) bool { // of a method that has only one line
		return strings.HasSuffix(s.code[c.line], " end") && (c.line > len(lines) || strings.IndexByte(lines[c.line-1], ')') < c.col)
	}
	for _, comment := range comments {
		if m := inlineType.FindStringSubmatch(comment.text); m != nil && heads[comment.line] && !inBody(comment) {
			c.report(s, position{comment.line, comment.col + 1}, "@%s: a strict object can't check it here; write ---@param above the method", m[1])
		}
	}
}
