package sqlschema

import (
	"cmp"
	"maps"
	"slices"

	"github.com/syncsh/syncsh/internal/cli/scan"
	"github.com/syncsh/syncsh/internal/command"
)

// AllInstances before the name of a prototype selects it and its instances, as in the command load.
const AllInstances = "@"

// FamilyOf returns the schema that covers an object, its prototype and the other instances.
func FamilyOf(o command.Object) string { return AllInstances + cmp.Or(o.Prototype, o.Name) }

// Families returns, by FamilyOf, the sorted names of the objects that a version may have. Its arguments were listed
// before and after that version. If they disagree about an object, the error is scan.ErrLost.
func Families(before, after []command.Object) (map[string][]string, error) {
	families := map[string]string{}
	for _, o := range slices.Concat(before, after) {
		if was, listed := families[o.Name]; listed && was != FamilyOf(o) { // the version may have either object
			return nil, scan.ErrLost
		}
		families[o.Name] = FamilyOf(o)
	}
	members := map[string][]string{}
	for _, object := range slices.Sorted(maps.Keys(families)) {
		members[families[object]] = append(members[families[object]], object)
	}
	return members, nil
}
