package scan

import (
	"errors"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

// A Coverage says how much of a prototype and its instances a login may read.
type Coverage int

const (
	Complete Coverage = iota
	Partial
	// Unknown is the answer of a node of release 0.17, for a login that may not read everything.
	Unknown
)

// Coverage asks the cluster whether the login may read a prototype and all its instances.
func (s Source) Coverage(prototype string) (Coverage, error) {
	r, err := s.Query(command.AppendUnreadable(nil, prototype), false)
	failed, _ := errors.AsType[*command.Error](err)
	switch values := codec.NewReader(r.Values); {
	case failed != nil && (failed.Code == command.CodeDenied || failed.Code == command.CodeBadArgument):
		return s.coverageAtOldNode()
	case err != nil:
		return Unknown, err
	case values.Len() == 1 && !values.Bool():
		return Complete, nil
	}
	return Partial, nil
}

// coverageAtOldNode is Coverage for a node that lacks its query. It sends one that requires reading all objects.
func (s Source) coverageAtOldNode() (Coverage, error) {
	switch _, err := s.Query(command.AppendMigrationWarning(nil), false); {
	case IsDenied(err):
		return Unknown, nil
	case err != nil:
		return Unknown, err
	}
	return Complete, nil
}

// Gap returns a warning about rows of a prototype that are read with this coverage, or "".
func (c Coverage) Gap(prototype string) string {
	switch c {
	case Partial:
		return "the login may not read all of @" + prototype + ", so rows may be missing; permit read:@" + prototype
	case Unknown:
		return "the node is too old to say whether the login may read all of @" + prototype + ", so rows may be missing"
	}
	return ""
}
