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

// reopen checks an Open with a client-chosen id, and reports whether its session exists already.
func (st *sessionTable) reopen(id, before uint64) (exists bool, err error) {
	switch {
	case id > serialMax:
		return false, errSerialRange
	case st.store.Section(sectionSessions).Get(nil, lua.LNumber(id)) != lua.LNil:
		return true, nil
	case st.endedChosen() > lua.LNumber(before):
		return false, sessionError(command.CodeSession, "session %016x may have expired already", id)
	}
	return false, nil
}

func (st *sessionTable) endedChosen() lua.LNumber {
	index, _ := st.store.Section(sectionMachine).GetString(nil, endedField).(lua.LNumber)
	return index
}

// noteEnded records the end of a session, if its id was chosen by the client.
func (st *sessionTable) noteEnded(session *state.Table) {
	if opened, _ := session.GetString(nil, openedField).(lua.LNumber); opened > st.endedChosen() {
		must(st.store.Section(sectionMachine).SetString(endedField, opened))
	}
}
