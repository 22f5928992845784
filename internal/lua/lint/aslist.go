package lint

import (
	"regexp"
	"slices"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
)

// fillsSelf matches code that may store values in the object itself, as opposed to one of its fields.
var fillsSelf = regexp.MustCompile(`\bself\s*\[|\b(insert|rawset)\s*\(\s*self\s*,`)

// byName matches the usual way to select one of the object's fields at run time.
var byName = regexp.MustCompile(`\bself\[(field|name)\]`)

// NotAList returns the warning for applying # or ipairs to an object that the given source defines.
// It is "" if the object may be a list.
func NotAList(object, source string) string {
	if fillsSelf.MatchString(byName.ReplaceAllString(source, "")) {
		return ""
	}
	return object + " is an object, not a list, so # and ipairs see none of its values; use one of its methods or fields"
}

// usedAsList checks the operand of # or ipairs, which the walk has just passed.
func (c *checker) usedAsList(e ast.Expr) {
	p := c.placeOf(e)
	if !p.root || c.notLists == nil {
		return
	}
	object := p.name
	if p.object != nil {
		object = p.object.name
	}
	if text := c.notLists(object); text != "" {
		c.ignore(rootName(e), e.Line(), text)
	}
}

// notListsAmong returns a function like NotAList for the objects of the scripts, given their methods.
func notListsAmong(scripts []command.Script, callees map[callee]defined) func(object string) string {
	definedBy, texts := map[string]string{}, map[string]string{}
	for method, d := range callees {
		definedBy[method.object] = d.src.Name
	}
	return func(object string) string {
		if _, done := texts[object]; !done {
			if at := slices.IndexFunc(scripts, named(definedBy[object])); at >= 0 {
				texts[object] = NotAList(object, scripts[at].Source)
			}
		}
		return texts[object]
	}
}
