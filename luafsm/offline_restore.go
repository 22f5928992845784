package luafsm

import (
	"io"
	"maps"
	"slices"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// ReplaceUsers gives a state that starts a new cluster another state's users, bypassing the log.
func (m *Machine) ReplaceUsers(users *access.Users) {
	m.ForgetUsers()
	m.begin()
	for _, name := range slices.Sorted(maps.Keys(*users)) {
		u := (*users)[name]
		fields := append([]string{string(u.Public), string(u.Node)}, u.Rights.Strings()...)
		record := m.store.NewTable(len(fields), 0)
		for i, field := range fields {
			must(record.SetIndex(i+1, lua.LString(field)))
		}
		must(m.store.Section(sectionUsers).SetString(name, record))
	}
	m.commit()
	m.users = users
}

// ClockOfDump returns the log clock in a dump. It stops reading before the objects, so it can't verify the dump.
func ClockOfDump(r io.Reader) (ms int64, err error) {
	input := &stoppableReader{Reader: r}
	_, err = state.RestorePacked(input, func(name string, section *state.Table) bool {
		if name == sectionMachine {
			ms = int64(numberOf(section, nil, "clock"))
			input.stopped = true
		}
		return false
	})
	if input.stopped {
		return ms, nil
	}
	return 0, err
}

type stoppableReader struct {
	io.Reader
	stopped bool
}

func (r *stoppableReader) Read(p []byte) (int, error) {
	if r.stopped {
		return 0, io.EOF
	}
	return r.Reader.Read(p)
}
