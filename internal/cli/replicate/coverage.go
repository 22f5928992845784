package replicate

import (
	"slices"

	"github.com/syncsh/syncsh/internal/cli/scan"
	"github.com/syncsh/syncsh/internal/command"
)

// checkCoverage refuses the table of a prototype if the login may not read all its instances.
func (s *session) checkCoverage(t *table) error {
	if !t.coversInstances() || s.Partial || len(t.members) == 0 {
		return nil
	}
	complete, err := s.pages.ReadsAllOf(t.object)
	if err != nil || complete {
		return err
	}
	return refusef("%s would be incomplete, because the login may not read all of @%s; permit read:@%[2]s, or copy only what it may read with --partial", t.text, t.object)
}

// lostIfChanged turns a denial into scan.ErrLost if objects have been created or dropped since they were listed.
// The version may lack one of them, and a permission by prototype covers no missing object.
func (s *session) lostIfChanged(err error, listed []command.Object) error {
	if !scan.IsDenied(err) || s.refresh() != nil {
		return err
	}
	if slices.EqualFunc(listed, s.catalog.Objects, func(a, b command.Object) bool { return a.Name == b.Name }) {
		return err
	}
	return scan.ErrLost
}
