package lint

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/lazyregexp"
)

// withIndex checks the name in table.with_index(object, "name").
func (c *checker) withIndex(e *ast.FuncCallExpr) {
	if c.dry || len(e.Args) < 2 || c.globalPath(e.Func) != "table.with_index" {
		return
	}
	place := c.placeOf(e.Args[0])
	class := c.class(place.object)
	name, isLiteral := e.Args[1].(*ast.StringExpr)
	if !isLiteral || !place.root || class == nil {
		return
	}
	declared, known := class.indexNames()
	if !known || slices.Contains(declared, name.Value) {
		return
	}
	has := "none"
	if len(declared) > 0 {
		has = strings.Join(declared, ", ")
	}
	c.reportIf(always, "with_index", e.Line(), "%s has no index %q; it declares %s", place.object.name, name.Value, has)
}

// strayWords looks in the option "indexes" for {"name", "folded"}, which declares two fields. A unique index would then
// check no row, since none has the second. It is silent if a script shows that a field has that name.
func (c *checker) strayWords(option ast.Expr) {
	table, ok := option.(*ast.TableExpr)
	if !ok {
		return
	}
	var before command.IndexField
	for _, f := range table.Fields {
		c.strayWords(f.Value)
		text, isText := f.Value.(*ast.StringExpr)
		if !isText || f.Key != nil {
			continue
		}
		meant := before
		meant.Folded = meant.Folded || text.Value == "folded"
		meant.Descending = meant.Descending || text.Value == "desc"
		if before.Path == "" || meant == before || c.shown[text.Value] {
			before = command.ParseIndexField(text.Value)
			c.showField(before.Path)
			continue
		}
		c.add(pending{when: always, warning: diag.StrayIndexWord}, text.Value, text.Line(),
			fmt.Sprintf("%q is a field of its own here; to apply it to the field before it, write %q", text.Value, meant))
		before = meant
	}
}

// hasWordAsField reports whether an index may be the one that strayWords has reported.
func hasWordAsField(ix command.DeclaredIndex) bool {
	return slices.Contains(ix.Fields, "folded") || slices.Contains(ix.Fields, "desc")
}

// showField notes that a script has a field of that name, if it is also a word of an index.
func (c *checker) showField(name string) {
	if name == "folded" || name == "desc" {
		c.shown[name] = true
	}
}

// annotatedWord matches an index word as the name of a field, in "---@field desc" or in a type such as {desc: string}.
var annotatedWord = lazyregexp.New(`---[ \t]*@field[ \t]+(?:(?:public|protected|private|package)[ \t]+)?(folded|desc)\b` +
	`|---.*[{,][ \t]*(folded|desc)\??[ \t]*:`)

// showAnnotatedFields calls showField for the fields that the script's annotations declare.
func (c *checker) showAnnotatedFields(source string) {
	for _, match := range annotatedWord.FindAllStringSubmatch(source, -1) {
		c.showField(match[1] + match[2])
	}
}

// indexNames returns the names of o's indexes, sorted. They are known only if its one definition spells them out.
func (o *checked) indexNames() (names []string, known bool) {
	if o.computed || o.computedOption || o.made != 1 {
		return nil, false
	}
	if o.options["indexes"] == nil {
		return nil, true
	}
	tables, known := namedFields(o.options["indexes"])
	for _, table := range tables {
		indexes, spelledOut := namedFields(table)
		known = known && spelledOut
		names = slices.AppendSeq(names, maps.Keys(indexes))
	}
	slices.Sort(names)
	return names, known
}

// namedFields returns the fields of a table constructor whose keys are all literal strings.
func namedFields(e ast.Expr) (fields map[string]ast.Expr, ok bool) {
	table, ok := e.(*ast.TableExpr)
	if !ok {
		return nil, false
	}
	fields = map[string]ast.Expr{}
	for _, f := range table.Fields {
		key, ok := f.Key.(*ast.StringExpr)
		if !ok {
			return nil, false
		}
		fields[key.Value] = f.Value
	}
	return fields, true
}
