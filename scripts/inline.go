package scripts

import (
	"regexp"
	"strings"
)

var (
	required = regexp.MustCompile(`require\("(lib\.\w+)"\)`)
	// requiringLine matches a line with a call of require, together with the comment above it.
	requiringLine = regexp.MustCompile(`(?m)^(--.*\n)*.*` + required.String())
)

// inline returns a script with one copy of each module that it needs. A module that is required once
// takes the place of that call. The others become locals, above the script's first call.
func inline(source string) string {
	in := inliner{calls: map[string]int{}}
	in.count(source)
	var locals strings.Builder
	for _, name := range in.modules {
		if in.calls[name] > 1 {
			locals.WriteString("local " + localFor(name) + " = " + in.expression(name) + "\n\n")
		}
	}
	if locals.Len() == 0 {
		return in.expand(source)
	}
	first := requiringLine.FindStringIndex(source)[0]
	return source[:first] + locals.String() + in.expand(source[first:])
}

// An inliner knows the modules of one script.
type inliner struct {
	modules []string       // each comes after those that it requires
	calls   map[string]int // how often each is required
}

// count adds the modules that source requires, directly or not.
func (in *inliner) count(source string) {
	for _, match := range required.FindAllStringSubmatch(source, -1) {
		name := match[1]
		in.calls[name]++
		if in.calls[name] == 1 {
			in.count(sourceOf(name))
			in.modules = append(in.modules, name)
		}
	}
}

// expand replaces the calls of require in source.
func (in *inliner) expand(source string) string {
	return required.ReplaceAllStringFunc(source, func(call string) string {
		name := required.FindStringSubmatch(call)[1]
		if in.calls[name] > 1 {
			return localFor(name)
		}
		return in.expression(name)
	})
}

// expression returns Lua code that runs a module and yields its value.
func (in *inliner) expression(module string) string {
	return "(function() -- " + module + ".lua\n" + in.expand(sourceOf(module)) + "end)()"
}

func localFor(module string) string { return strings.ReplaceAll(module, ".", "_") }

func sourceOf(module string) string {
	m, ok := Module(module)
	if !ok {
		panic("scripts: no module " + module)
	}
	return m.Source
}
