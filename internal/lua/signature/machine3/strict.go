// Package machine3 reads the annotations of strict objects as machine version 3 does. It
// serves the logs of that version, and the scripts that were deployed under it. Its results
// and errors are replicated, mistakes included, so it must never change.
package machine3

import (
	"fmt"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/internal/stable"
)

// Strict reads the annotations of a strict object. It rejects any mistake that would
// silently leave an argument unchecked or a private method public. Its errors begin with
// script:line:column.
type Strict struct {
	Types signature.Types
	lines map[string][]string // by script
}

// tags are the annotations that LuaLS defines. Any other is probably a typo.
var tags = stable.Fields(`alias as async cast class deprecated diagnostic enum field generic meta module nodiscard
	operator overload package param private protected public return see source type vararg version`)

// lineBreaks normalises line endings, so that line numbers match the Lua lexer's.
var lineBreaks = strings.NewReplacer("\r\n", "\n", "\n\r", "\n", "\r", "\n", "\ufeff", "")

// ReadStrict reads the types that a script and its modules declare.
func ReadStrict(scripts []command.Script) (*Strict, error) {
	s := &Strict{lines: map[string][]string{}}
	scripts = slices.Clone(scripts)
	for i := range scripts {
		scripts[i].Source = lineBreaks.Replace(scripts[i].Source)
		s.lines[scripts[i].Name] = strings.Split(scripts[i].Source, "\n")
	}
	s.Types = readTypes(scripts)
	for _, script := range scripts {
		err := s.each(script.Name, 0, len(s.lines[script.Name]), func(tag string) bool {
			return tag == "class" || tag == "alias" || tag == "field"
		}, nil)
		if err != nil {
			return nil, err
		}
	}
	return s, nil
}

// Contract parses the comment above the method defined on the given line. The params slice
// lists the method's parameters, excluding self. bytes is the size of the comment.
func (s *Strict) Contract(script string, line int, params []string) (c signature.Contract, bytes int, err error) {
	lines := s.lines[script]
	end := min(line-1, len(lines))
	first := end
	for ; first > 0; first-- {
		if _, ok := comment(lines[first-1]); !ok {
			break
		}
		bytes += len(lines[first-1])
	}
	for _, name := range params {
		c.Params = append(c.Params, Field{Name: name, Optional: true})
	}
	var annotated []int // indexes of params
	err = s.each(script, first, end, func(string) bool { return true }, func(tag string, a annotation) string {
		switch {
		case !slices.Contains(tags, tag):
			return "unknown annotation"
		case tag == "private":
			c.Private = true
		case tag != "param" && tag != "vararg":
		case a.tag == "|":
			if len(annotated) > 0 {
				t := &c.Params[annotated[len(annotated)-1]].Type
				*t = union(append(alternativesOf(*t), a.typ))
			}
		default:
			name := a.fields[0].Name
			i := slices.Index(params, name)
			if i < 0 && name != "self" {
				return fmt.Sprintf("the method has no parameter '%s'", name)
			} else if slices.Contains(annotated, i) {
				return fmt.Sprintf("parameter '%s' is annotated twice", name)
			} else if i >= 0 {
				c.Params[i], annotated = a.fields[0], append(annotated, i)
			}
		}
		return ""
	})
	return c, bytes, err
}

// each validates the annotations in a range of lines and passes them to visit, which may
// return an error message. It skips the tags for which wanted returns false. A continuation
// line (|) has the previous line's tag.
func (s *Strict) each(script string, from, to int, wanted func(tag string) bool, visit func(tag string, a annotation) string) error {
	tag, generic := "", map[string]bool{}
	for i := from; i < to; i++ {
		line := s.lines[script][i]
		at, ok := comment(line)
		if !ok {
			tag = ""
			if len(generic) > 0 {
				generic = map[string]bool{}
			}
			continue
		}
		a := parse(line, at)
		for _, name := range a.generic {
			generic[name] = true
		}
		if a.tag != "|" {
			tag = a.tag
		}
		if tag == "" || !wanted(tag) {
			continue
		}
		fail := func(col int, text string) error {
			return fmt.Errorf("%s:%d:%d: @%.64s: %.300s", script, i+1, col, tag, text)
		}
		if a.fault != nil {
			return fail(a.fault.Col, a.fault.Text)
		}
		for _, u := range a.used {
			if t, known := s.Types[u.name]; !known && !generic[u.name] {
				return fail(u.at+1, fmt.Sprintf("unknown type '%s'; declare it in this script or in a module that it requires", u.name))
			} else if t.Unchecked != "" && tag != "return" {
				return fail(u.at+1, fmt.Sprintf(`a strict object can't check an @enum; write ---@alias %s "a"|"b"`, u.name))
			}
		}
		if visit != nil {
			if complaint := visit(tag, a); complaint != "" {
				return fail(max(a.at, at)+1, complaint)
			}
		}
	}
	return nil
}

// Detached returns an error if a @param or @private annotation is not attached to a method.
// That happens if another line separates the two, or if the function is defined elsewhere.
// The methods argument is the set of lines on which methods are defined.
func (s *Strict) Detached(script string, methods map[int]bool) error {
	tag, tagLine := "", 0
	for i, line := range s.lines[script] {
		if at, ok := comment(line); ok {
			if a := parse(line, at); a.tag == "param" || a.tag == "private" {
				tag, tagLine = a.tag, i+1
			}
			continue
		}
		code := stable.TrimSpace(line)
		target, _, _ := strings.Cut(code, "=")
		defines := strings.Contains(target, ".replicated") || strings.Contains(target, ".query")
		noCode := code == "" || strings.HasPrefix(code, "--")
		if tag != "" && !methods[i+1] && (noCode || defines) {
			return fmt.Errorf("%s:%d:1: @%s applies to nothing: it must be directly above the line with the method's 'function'", script, tagLine, tag)
		}
		tag = ""
	}
	return nil
}
