package luafsm

import (
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// A client may choose its session id, so that its first call need not wait for the Open to
// commit. It resends the Open with every attempt of that call, so if an ended session were
// recreated, the call would run twice. To prevent this, a chosen session records the index
// that opened it, the state keeps the highest such index among ended sessions, and the Open
// carries an index from before the id was chosen. If every ended chosen session was already
// open at that index, this session cannot be one of them.
const (
	openedField = "opened"
	endedField  = "session_ended"
)

// reopen appends the result of an Open with a chosen id and reports true, or reports false
// if the session must be created.
func (m *Machine) reopen(b []byte, id, before uint64) ([]byte, bool) {
	switch {
	case id > serialMax:
		return m.refuse(b, command.CodeBadArgument, "numbers of a session end at %d", uint64(serialMax)), true
	case m.store.Section(sectionSessions).Get(nil, lua.LNumber(id)) != lua.LNil:
		return command.AppendOpened(b, m.current.index, id, false), true
	case m.endedChosen() > lua.LNumber(before):
		return m.refuse(b, command.CodeSession, "session %016x may have expired already", id), true
	}
	return b, false
}

func (m *Machine) endedChosen() lua.LNumber {
	index, _ := m.store.Section(sectionMachine).GetString(nil, endedField).(lua.LNumber)
	return index
}

// noteEnded records the end of a session, if its id was chosen by the client.
func (m *Machine) noteEnded(session *state.Table) {
	if opened, _ := session.GetString(nil, openedField).(lua.LNumber); opened > m.endedChosen() {
		sure(m.store.Section(sectionMachine).SetString(endedField, opened))
	}
}
