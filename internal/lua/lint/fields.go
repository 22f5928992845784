package lint

import (
	"slices"
	"strings"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/luafsm"
)

// fieldSets holds the assignments of a script that may create a top-level field of an object, by
// the field's name.
type fieldSets map[string]map[fieldSet]bool

// These keys of fieldSets stand for a name that is known only at run time.
const (
	computedField    = "[object]"    // in an object's state
	computedInHelper = "[parameter]" // in a helper's parameter, which is seldom an object
)

type fieldSet struct {
	object string             // empty for a helper's parameter, which may be any object
	in     command.MethodKind // 0 or kindParameter for a helper or a callback
}

// kindParameter marks an assignment to a helper's parameter other than self. The checker does not
// know whether the helper ever gets an object.
const kindParameter = kindMigrate + 1

// unlessHelper ends a finding that holds only if those assignments are to other tables.
const unlessHelper = ", unless a helper that assigns such a field is given the object"

// withoutDoubtful turns the findings that end in unlessHelper into notes.
func withoutDoubtful(findings []luafsm.Finding) (certain []luafsm.Finding, notes []string) {
	for _, f := range findings {
		if strings.HasSuffix(f.Text, unlessHelper) {
			notes = append(notes, "not checked: "+f.String())
		} else {
			certain = append(certain, f)
		}
	}
	return certain, notes
}

// has reports whether the script may set an object's field, other than in the given kinds of method.
func (s fieldSets) has(o luafsm.Outline, object, field string, except ...command.MethodKind) bool {
	for set := range s[field] {
		if !slices.Contains(except, set.in) && (set.object == "" || o.Prototype(set.object) == o.Prototype(object)) {
			return true
		}
	}
	return false
}

// noteSet records an assignment that may create a field. "self.n = self.n + 1" can't, because it
// fails without the field.
func (c *checker) noteSet(field *ast.AttrGetExpr, value ast.Expr) {
	switch value := value.(type) {
	case *ast.NilExpr:
		if key, ok := field.Key.(*ast.StringExpr); ok && !c.dry && c.fn.within().method != kindMigrate {
			c.cleared[key.Value] = true
		}
		return
	case *ast.ArithmeticOpExpr:
		if path := luacode.Path(field); path != "" && path == luacode.Path(value.Lhs) {
			return
		}
	}
	object, ok := c.mayBeObject(field.Object)
	if c.dry || !ok {
		return
	}
	name := computedField
	if key, ok := field.Key.(*ast.StringExpr); ok {
		name = key.Value
	} else if object == "" {
		name = computedInHelper
	}
	if c.sets[name] == nil {
		c.sets[name] = map[fieldSet]bool{}
	}
	in := c.fn.within().method
	isParameter := object == "" && !c.placeOf(field.Object).root && rootName(field.Object) != "self"
	if isParameter && in != kindInit && in != kindMigrate { // the helper may be written inside a method
		in = kindParameter
	}
	c.sets[name][fieldSet{object, in}] = true
}

// mayBeObject reports whether e may well be an object, rather than some other table. The name is
// empty if it is not known which.
func (c *checker) mayBeObject(e ast.Expr) (name string, ok bool) {
	id, ok := e.(*ast.IdentExpr)
	if !ok {
		return "", false
	}
	switch l := c.find(id.Value); {
	case l == nil:
		return id.Value, true
	case l.holds.root && l.holds.object != nil:
		return l.holds.object.name, true
	default:
		return "", l.holds.root || l.fn.method == 0 && (l.name == "self" || slices.Contains(l.fn.params, l))
	}
}

// unsetFields finds the uses in s of fields of existing objects that are nil and will stay so,
// because no script sets them. Such a field is misspelt, or an earlier migration has removed it.
func unsetFields(t *luafsm.Trial, s command.Script, cache scriptCache) (found []luafsm.Finding) {
	src := cache.source(s)
	if src == nil {
		return nil
	}
	seen := map[callee]bool{}
	for _, r := range checkAmong(src, foreignObjects(t.After, s)).usesAfterMigration() {
		field := callee{object: r.object, name: r.member}
		if r.fn.within().method == kindInit && maySet(t, r.object, r.member, cache) {
			continue // init may read what it has just set
		}
		if seen[field] || r.called || r.watched || r.async || r.alternative || r.member == "async" {
			continue
		}
		seen[field] = true
		was, _ := t.Before.Methods(r.object)
		is, _ := t.After.Methods(r.object)
		if was == nil || was[r.member] != 0 || is[r.member] != 0 || slices.Contains(t.Migrated[r.object].Added, r.member) {
			continue
		}
		var lacking string
		if !t.Before.HasField(r.object, r.member) {
			lacking = r.object
		} else if own := r.fn.within().object; own != nil && own.name == r.object && !t.Migrated[r.object].Raised {
			lacking = t.Before.Lacking(r.object, r.member) // its instances run this method too
		}
		switch name := lacking + "." + r.member; {
		case lacking == "" || len(found) > brokenCallsMax:
		case !maySet(t, r.object, r.member, cache):
			found = append(found, r.finding(src, name+" is nil, and no script sets it"))
		case !maySet(t, r.object, r.member, cache, kindParameter):
			found = append(found, r.finding(src, name+" is nil, and no script sets it"+unlessHelper))
		case t.Migrated[r.object].Raised: // reported as forgotten, if init sets it
		case !maySet(t, r.object, r.member, cache, kindInit, kindMigrate):
			found = append(found, r.finding(src, name+" is nil, and only init or migrate sets it; neither runs at the same version"))
		case !maySet(t, r.object, r.member, cache, kindInit, kindMigrate, kindParameter):
			found = append(found, r.finding(src, name+" is nil, and stays so"+unlessHelper))
		}
	}
	return limited(found, brokenCallsMax)
}

// maySet reports whether a script may set an object's field after the deploy. It parses only the
// scripts that define the object or are their modules, and those that have both names.
//
// Assignments in the excepted kinds of method don't count. Those of init still do if the script
// also sets such a field to nil, and so expects that.
func maySet(t *luafsm.Trial, object, field string, cache scriptCache, except ...command.MethodKind) bool {
	_, owner := t.After.Methods(object)
	for _, s := range t.After.Scripts() {
		own := s.Name == owner || slices.Contains(t.After.Modules(owner), s.Name)
		if !own && !(strings.Contains(s.Source, object) && strings.Contains(s.Source, field)) {
			continue
		}
		c := cache.walked(s)
		if c != nil && !own && !slices.ContainsFunc(c.reaching, func(r reference) bool { return r.object == object }) {
			continue // the name is only a part of its text
		}
		if c == nil || slices.Contains(except, kindInit) && c.cleared[field] {
			return true
		}
		if c.sets.has(t.After, object, field, except...) || c.sets.has(t.After, object, computedField) || own && len(c.sets[computedInHelper]) > 0 {
			return true
		}
	}
	return false
}

// noteAlternatives marks the references from the given one on, if e chooses between two fields, as
// "stock.count or stock.n" does in a script that is ready for a migration.
func (c *checker) noteAlternatives(e *ast.LogicalOpExpr, first int) {
	_, left := e.Lhs.(*ast.AttrGetExpr)
	_, right := e.Rhs.(*ast.AttrGetExpr)
	if e.Operator == "or" && left && right {
		for i := first; i < len(c.reaching); i++ {
			c.reaching[i].alternative = true
		}
	}
}
