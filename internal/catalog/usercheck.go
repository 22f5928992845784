package catalog

import (
	"fmt"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// idlePermissions returns a warning for each name in rights that allows nothing at present.
// These are not errors, because users are often created before the scripts are deployed.
func idlePermissions(query QueryFunc, rights access.Rights) (warnings []string, err error) {
	for _, g := range rights { // one at a time, because a catalog query takes only as many names as a permission has
		var names []string
		for _, pattern := range g.Objects {
			if object, _, _, _ := access.ObjectOf(pattern); !strings.HasSuffix(object, "*") {
				names = append(names, object)
			}
		}
		var objects command.Description
		if len(names) > 0 {
			catalog, err := ReadCatalog(query, names...)
			if err != nil {
				return nil, err
			}
			objects = catalog.Description
		}
		warnings = append(warnings, idleObjects(&objects, g)...)
	}
	return warnings, nil
}

// sharedNames returns a warning for each case in which caller() could return the same name
// for a login and for a user that another login acts for, once name has these permissions.
// It is no error, because a support tool may be meant to act for real logins.
func sharedNames(users []command.UserInfo, name string, rights access.Rights) (warnings []string) {
	var covered, actors []string
	for _, u := range users {
		if u.Name == name {
			continue
		}
		if rights.Names(u.Name) {
			covered = append(covered, u.Name)
		}
		if theirs, _ := access.ParseRights(u.Rights); theirs.Names(name) { // a later release may know more permissions
			actors = append(actors, u.Name)
		}
	}
	const advice = "and scripts can't tell the two apart; a prefix with a colon, as in as:shop:*, never matches a login"
	if len(covered) > 0 {
		warnings = append(warnings, fmt.Sprintf("%s may act for the login %s, %s", name, firstOf(covered), advice))
	}
	if len(actors) > 0 {
		warnings = append(warnings, fmt.Sprintf("%s may act for the login %s, %s", firstOf(actors), name, advice))
	}
	return warnings
}

// firstOf returns the first name, and the number of the others if there are any.
func firstOf(names []string) string {
	if len(names) == 1 {
		return names[0]
	}
	return fmt.Sprintf("%s (and %d more)", names[0], len(names)-1)
}

// PermissionWarnings returns the warnings about giving a user these permissions.
func PermissionWarnings(query QueryFunc, name string, rights access.Rights) ([]string, error) {
	idle, err := idlePermissions(query, rights)
	if err != nil {
		return nil, err
	}
	users, err := readUsers(query)
	return slices.Concat(idle, idleActing(rights), sharedNames(users, name, rights)), err
}

func readUsers(query QueryFunc) ([]command.UserInfo, error) {
	r, err := query(command.AppendUsers(nil))
	if err != nil {
		return nil, err
	}
	d := codec.NewDecoder(r.Values)
	if err := d.FixedArray(1); err != nil {
		return nil, err
	}
	return command.DecodeUserInfos(&d)
}

// KeyWarnings returns a warning if a node does not require a login. That is no error, because
// users are set up before a running cluster is secured.
func KeyWarnings(s *wire.NodeStatus, user string) []string {
	switch {
	case len(s.Keys) == 0:
		return []string{fmt.Sprintf("%s runs without a cluster key, so %s can't log in and anyone who can connect has full access; see 'syncsh keygen --help'", s.Name, user)}
	case s.Insecure:
		return []string{s.Name + " runs with --insecure, so anyone who can connect has full access without logging in"}
	}
	return nil
}
