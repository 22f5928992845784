package luafsm

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// Users are part of the state: under the name of each sits a sequence, the two keys
// and the rights as access.ParseRights reads them. The machine has them decoded as
// well, because each command is checked against them.

const userKeyBytes = 32

// Users are those who may log in. Nobody changes them: when others may, the pointer
// is another one.
func (m *Machine) Users() *access.Users { return m.users }

// newUser checks what a user is made of.
func newUser(name string, public, node []byte, rights []string) (u access.User, err error) {
	if err := access.CheckName(name); err != nil {
		return u, err
	}
	if len(public) != userKeyBytes || len(node) != userKeyBytes {
		return u, fmt.Errorf("user %s: keys of %d and %d bytes, want %d", name, len(public), len(node), userKeyBytes)
	}
	u = access.User{Name: name, Public: bytes.Clone(public), Node: bytes.Clone(node)}
	u.Rights, err = access.ParseRights(rights)
	return u, err
}

// setUser adds, replaces or removes a user.
func (m *Machine) setUser(b []byte, name string, public, node []byte, rights []string) []byte {
	users := maps.Clone(*m.users)
	_, known := users[name]
	var value lua.LValue = lua.LNil
	m.begin()
	if len(public)+len(node)+len(rights) == 0 {
		if !known {
			return m.refuse(b, command.CodeNotFound, "no user %q", clip([]byte(name)))
		}
		delete(users, name)
	} else {
		u, err := newUser(name, public, node, rights)
		if err != nil {
			return m.refuse(b, command.CodeBadArgument, "%v", err)
		}
		if !known && len(users) >= access.UsersMax {
			return m.refuse(b, command.CodeBudget, "there are %d users, as many as there may be", len(users))
		}
		users[name] = u
		t := m.store.NewTable(2+len(rights), 0)
		for i, s := range append([]string{string(public), string(node)}, rights...) {
			sure(t.SetIndex(i+1, lua.LString(s)))
		}
		value = t.UserData()
	}
	sure(m.store.Section(sectionUsers).SetString(name, value))
	m.commit()
	m.users = &users
	return m.appendLines(b, nil)
}

// ForgetUsers removes all users, outside of the log: of a state that begins a cluster of
// its own.
func (m *Machine) ForgetUsers() {
	m.begin()
	for _, name := range slices.Sorted(maps.Keys(*m.users)) {
		sure(m.store.Section(sectionUsers).SetString(name, lua.LNil))
	}
	m.commit()
	m.users = &access.Users{}
}

// readUsers reads who may log in.
func readUsers(store *state.Store) (*access.Users, error) {
	users, err := access.Users{}, error(nil)
	store.Section(sectionUsers).Each(nil, func(k, v lua.LValue) bool {
		name, _ := k.(lua.LString)
		t, ok := state.TableOf(v)
		var parts []string
		for i := 1; ok && i <= t.Len(nil); i++ {
			s, _ := t.GetIndex(nil, i).(lua.LString)
			parts = append(parts, string(s))
		}
		if len(parts) < 2 {
			err = fmt.Errorf("%w: user", ErrBadDump)
			return false
		}
		var u access.User
		if u, err = newUser(string(name), []byte(parts[0]), []byte(parts[1]), parts[2:]); err != nil {
			err = fmt.Errorf("%w: %v", ErrBadDump, err)
			return false
		}
		users[u.Name] = u
		return true
	})
	return &users, err
}

// userInfos are the users for people, sorted, without their keys.
func userInfos(users access.Users) []command.UserInfo {
	infos := make([]command.UserInfo, 0, len(users))
	for _, name := range slices.Sorted(maps.Keys(users)) {
		infos = append(infos, command.UserInfo{Name: name, Rights: users[name].Rights.Strings()})
	}
	return infos
}
