package lint

import (
	"slices"
	"strings"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/luafsm"
)

// This file finds the uses of fields that a deploy's migrations remove.

// removedFields finds the uses in s of fields that a migration removes from another script's
// object. A script that also uses an added field, or calls a method that replaces the field, is
// taken to be ready for both versions.
func removedFields(t *luafsm.Trial, s command.Script) (found []luafsm.Finding) {
	src, uses := migratedFields(t, s)
	owners := ownerScripts{}
	for _, r := range uses {
		fields := t.Migrated[r.object]
		added := func(other reference) bool {
			return other.object == r.object && (slices.Contains(fields.Added, other.member) || other.member == r.member && other.invokes(t))
		}
		if !slices.Contains(fields.Removed, r.member) || slices.ContainsFunc(uses, added) {
			continue
		}
		// Another object may just have cleared the field, as by releasing a lock.
		if owner := owners.of(t, r.object); fields.Raised || owner == nil || !owner.refills[r.member] {
			found = append(found, r.finding(src, "the migration removes "+r.object+"."+r.member))
		}
	}
	return found
}

// invokes reports whether r calls or watches a method that exists after the deploy.
func (r reference) invokes(t *luafsm.Trial) bool {
	methods, _ := t.After.Methods(r.object)
	return methods[r.member] != 0 && (r.called || r.watched)
}

// opaqueFields returns a note for each script that uses fields of another script's object which
// a migration may have changed in ways that removedFields can't see.
func opaqueFields(t *luafsm.Trial) (notes []string) {
	owners := ownerScripts{}
	for _, s := range t.After.Scripts() {
		var fields []string
		_, uses := migratedFields(t, s)
		for _, r := range uses {
			name := r.object + "." + r.member
			if !slices.Contains(fields, name) && (slices.Contains(t.Migrated[r.object].Opaque, r.member) || mayBeRetired(t, r, owners)) {
				fields = append(fields, name)
			}
		}
		if len(fields) > 0 {
			notes = append(notes, "not checked: whether the migration changes what "+s.Name+" uses of "+strings.Join(fields, ", "))
		}
	}
	return notes
}

// mayBeRetired reports whether r uses a field of a migrated object that is nil for now, so that the
// trial can't show its removal, and that the object's new script doesn't set.
func mayBeRetired(t *luafsm.Trial, r reference, owners ownerScripts) bool {
	f := t.Migrated[r.object]
	if !f.Raised || r.member == "" || r.called || r.member == "async" ||
		slices.Contains(f.Kept, r.member) || slices.Contains(f.Added, r.member) || slices.Contains(f.Removed, r.member) {
		return false
	}
	owner := owners.of(t, r.object)
	return owner == nil || !owner.sets[r.member]
}

// ownerScripts caches the checkers of scripts, by their names.
type ownerScripts map[string]*checker

// of returns the checker of the script that defines an object after the deploy, or nil.
func (o ownerScripts) of(t *luafsm.Trial, object string) *checker {
	_, script := t.After.Methods(object)
	if at := slices.IndexFunc(t.After.Scripts(), named(script)); at >= 0 && o[script] == nil {
		o[script] = walked(t.After.Scripts()[at])
	}
	return o[script]
}

// migratedFields returns the uses in s of the fields of other scripts' objects that a deploy
// migrates. It leaves out the code that may be doing the migration.
func migratedFields(t *luafsm.Trial, s command.Script) (src *luafsm.Source, uses []reference) {
	concerned := false
	for object := range t.Migrated {
		_, script := t.After.Methods(object)
		concerned = concerned || script != s.Name && strings.Contains(s.Source, object)
	}
	if !concerned {
		return nil, nil
	}
	src, f := luafsm.Parse(s)
	if f != nil {
		return nil, nil
	}
	foreign := foreignObjects(t.After, s)
	c := checkAmong(src, foreign)
	used := c.methodUse()
	creates := slices.ContainsFunc(t.After.Defined(s.Name), func(object string) bool { return t.Before.Prototype(object) == "" })
	return src, slices.DeleteFunc(c.reaching, func(r reference) bool {
		if by := used[r.fn]; len(by) > 0 && by[command.Replicated]+by[command.QueryOnly]+by[command.Local] == "" && (by[kindMigrate] != "" || creates) {
			return true
		}
		_, migrated := t.Migrated[r.object]
		replacesField := slices.Contains(t.Migrated[r.object].Removed, r.member)
		return !migrated || foreign[r.object] == nil || foreign[r.object][r.member] != 0 && !replacesField
	})
}

// retiredFields finds the uses in s of fields that a migration removes from an object of s itself.
// It accepts a field that other code may set again, and the methods that migrate calls.
func retiredFields(t *luafsm.Trial, s command.Script) (found []luafsm.Finding) {
	own := methodsByObject{} // the objects that lose fields, and get their methods from s
	for object, fields := range t.Migrated {
		if methods, script := t.After.Methods(object); len(fields.Removed) > 0 && (script == s.Name || slices.Contains(t.After.Defined(s.Name), object)) {
			own[object] = methods
		}
	}
	if len(own) == 0 {
		return nil
	}
	src, f := luafsm.Parse(s)
	if f != nil {
		return nil
	}
	c := checkAmong(src, own)
	migrating := map[string]bool{"migrate": true} // by the name of the method
	for grew := true; grew; {
		grew = false
		for _, r := range c.reaching {
			if r.member != "" && migrating[r.fn.within().name] && !migrating[r.member] {
				migrating[r.member], grew = true, true
			}
		}
	}
	for _, r := range c.reaching {
		method := r.fn.within()
		if method.method == 0 || migrating[method.name] || c.setsAny || c.sets[r.member] || c.objects[r.object] == nil {
			continue
		}
		if !r.invokes(t) && slices.Contains(t.Migrated[r.object].Removed, r.member) && len(found) < brokenCallsMax {
			found = append(found, r.finding(src, "the migration removes "+r.object+"."+r.member+", and no method sets it again"))
		}
	}
	return found
}

// noteSet records that an assignment outside migrate may create a field. "self.n = self.n + 1"
// can't, because it fails without the field.
func (c *checker) noteSet(field *ast.AttrGetExpr, value ast.Expr) {
	if kind, _ := c.fn.context(); c.dry || kind == kindMigrate {
		return
	}
	switch value := value.(type) {
	case *ast.NilExpr:
		return
	case *ast.ArithmeticOpExpr:
		if path := luacode.Path(field); path != "" && path == luacode.Path(value.Lhs) {
			return
		}
	}
	if name, ok := field.Key.(*ast.StringExpr); ok {
		c.sets[name.Value] = true
		if c.fn.within().method != kindInit {
			c.refills[name.Value] = true
		}
	} else if c.placeOf(field.Object).root {
		c.setsAny = true
	}
}
