package luafsm

import (
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// A client may choose its session id, so that its first call need not wait for the Open
// command to commit. The client resends the Open with every attempt of that call. If a
// resent Open recreated a session that had already ended, the call would run twice.
//
// To prevent this, each such session records the log index at which it was opened. The
// state keeps the highest of these indexes among the sessions that have ended. The Open
// carries a log index that the client saw before it chose the id. If the index in the state
// is no greater, no ended session can have had this id.
const (
	openedField = "opened"
	endedField  = "session_ended"
)

// reopen handles an Open with a client-chosen id. It reports false if the session must be
// created. Otherwise it appends the Open's result and reports true.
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
		must(m.store.Section(sectionMachine).SetString(endedField, opened))
	}
}
