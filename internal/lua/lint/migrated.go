package lint

import (
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

// This file finds the uses of fields that a deploy's migrations remove, and the timers that they omit.

// removedFields finds the uses in s of fields that a migration removes from another script's
// object. A script that also uses an added field, or calls a method that replaces the field, is
// taken to be ready for both versions.
func removedFields(t *luafsm.Trial, s command.Script) (found []luafsm.Finding) {
	src, uses := migratedFields(t, s)
	owners := scriptCache{}
	for _, r := range uses {
		fields := t.Migrated[r.object]
		added := func(other reference) bool {
			return other.object == r.object && (slices.Contains(fields.Added, other.member) || other.member == r.member && other.invokes(t))
		}
		if !slices.Contains(fields.Removed, r.member) || slices.ContainsFunc(uses, added) {
			continue
		}
		// Another object may just have cleared the field, as by releasing a lock.
		if owner := owners.of(t, r.object); fields.Raised || owner == nil || !owner.sets.has(t.After, r.object, r.member, kindInit, kindMigrate) {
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
// a migration may have changed in ways that removedFields can't see, and one for Trial.StillNil.
// It adds what retiredFields is unsure of.
func opaqueFields(t *luafsm.Trial) (notes []string) {
	owners := scriptCache{}
	for _, s := range t.After.Scripts() {
		_, doubtful := withoutDoubtful(retiredFields(t, s))
		notes = append(notes, doubtful...)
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
	if len(t.StillNil) > 0 {
		notes = append(notes, "not checked: whether migrate should set "+strings.Join(t.StillNil, ", ")+"; init does, but the value was nil before the migration too")
	}
	return notes
}

// mayBeRetired reports whether r uses a field of a migrated object that is nil for now, so that the
// trial can't show its removal, and that the object's new script doesn't set.
func mayBeRetired(t *luafsm.Trial, r reference, owners scriptCache) bool {
	f := t.Migrated[r.object]
	if !f.Raised || r.member == "" || r.called || r.member == "async" ||
		slices.Contains(f.Kept, r.member) || slices.Contains(f.Added, r.member) || slices.Contains(f.Removed, r.member) {
		return false
	}
	owner := owners.of(t, r.object)
	return owner == nil || !owner.sets.has(t.After, r.object, r.member, kindMigrate)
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
		if methods, script := t.After.Methods(object); len(fields.Removed)+len(fields.InstancesLose) > 0 && (script == s.Name || slices.Contains(t.After.Defined(s.Name), object)) {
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
	c := checkWithHelpers(src, own)
	for _, r := range c.usesAfterMigration() {
		fields := t.Migrated[r.object]
		if c.objects[r.object] == nil || r.fn.within().method == kindInit || r.invokes(t) {
			continue
		}
		removed := r.object + "." + r.member
		if !slices.Contains(fields.Removed, r.member) {
			if !fields.InstancesLose[r.member] {
				continue
			}
			removed = r.member + " from instances of " + r.object
		}
		past := []command.MethodKind{kindMigrate}
		if !fields.Raised { // otherwise a field of init is reported as forgotten
			past = append(past, kindInit)
		}
		switch text := "the migration removes " + removed + ", and no method sets it again"; {
		case len(found) > brokenCallsMax, c.sets.has(t.After, r.object, computedField, past...):
		case !c.sets.has(t.After, r.object, r.member, past...):
			found = append(found, r.finding(src, text))
		case !c.sets.has(t.After, r.object, r.member, append(past, kindParameter)...):
			found = append(found, r.finding(src, text+unlessHelper))
		}
	}
	return limited(found, brokenCallsMax)
}

// usesAfterMigration returns the uses of objects' members in all methods and their helpers, except
// those that migrate reaches.
func (c *checker) usesAfterMigration() (uses []reference) {
	migrating, used := c.reachedFrom("migrate"), c.methodUse()
	runsAfterwards := func(f *checkedFunc) bool {
		if method := f.within(); method.method != 0 {
			return !migrating[method.name]
		}
		for kind, title := range used[f] {
			if _, name, _ := strings.Cut(title, ":"); kind == kindInit || migrating[name] {
				return false
			}
		}
		return len(used[f]) > 0
	}
	for _, r := range c.reaching {
		if r.member != "" && runsAfterwards(r.fn) {
			uses = append(uses, r)
		}
	}
	return uses
}

// reachedFrom returns the names of a method and of the members that it uses, directly or indirectly.
func (c *checker) reachedFrom(method string) map[string]bool {
	reached := map[string]bool{method: true}
	uses := slices.Concat(c.reaching, c.taken)
	for grew := true; grew; {
		grew = false
		for _, r := range uses {
			if r.member != "" && reached[r.fn.within().name] && !reached[r.member] {
				reached[r.member], grew = true, true
			}
		}
	}
	return reached
}

// timersOf returns the timers that a method sets, directly or through other methods.
func (c *checker) timersOf(method string) []reference {
	reached := c.reachedFrom(method)
	return slices.DeleteFunc(slices.Clone(c.timers), func(r reference) bool { return !reached[r.fn.name] })
}

// unstartedTimers finds the timers that s adds to the init of a migrated object, and that its
// migrate doesn't set.
func unstartedTimers(t *luafsm.Trial, s command.Script) (found []luafsm.Finding) {
	isMigrated := func(object string) bool { return t.Migrated[object].Raised }
	at := slices.IndexFunc(t.Before.Scripts(), named(s.Name))
	if at < 0 || !slices.ContainsFunc(t.After.Defined(s.Name), isMigrated) {
		return nil
	}
	old, c := walked(t.Before.Scripts()[at]), walked(s)
	if old == nil || c == nil {
		return nil
	}
	started := map[callee]bool{}
	for _, r := range slices.Concat(old.timersOf("init"), c.timersOf("migrate")) {
		started[callee{object: r.object, name: r.member}] = true
	}
	for _, r := range c.timersOf("init") {
		if isMigrated(r.object) && !started[callee{object: r.object, name: r.member}] && len(found) <= brokenCallsMax {
			found = append(found, r.finding(c.src, "init sets a new timer for "+r.object+":"+r.member+", but does not run again; set it in migrate too"))
		}
	}
	return limited(found, brokenCallsMax)
}
