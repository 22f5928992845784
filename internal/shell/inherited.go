package shell

import (
	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/internal/shell/dialect"
	"github.com/syncsh/syncsh/internal/shell/luatable"
)

// correctInherited repairs the functions of gopher-lua that silently differ from Lua 5.1.
// LIBRARY.md lists the differences that remain.
func (s *Session) correctInherited(l *lua.LState) {
	setFunctions(l, l.G.Global, luastd.Library{"pairs": luaPairs, "rawget": luaRawGet, "rawset": luaRawSet})
	traceback := l.GetField(l.GetGlobal("debug"), "traceback").(*lua.LFunction)
	traceback.GFunction = s.withAnyMessage(traceback.GFunction)
}

func luaPairs(l *lua.LState) int {
	t := l.CheckTable(1)
	return Return(l, luatable.Iterator(t), t, lua.LNil)
}

func luaRawGet(l *lua.LState) int {
	return Return(l, luatable.Get(l.CheckTable(1), l.CheckAny(2)))
}

// luaRawSet returns the table, which gopher-lua's rawset does not.
func luaRawSet(l *lua.LState) int {
	t := l.CheckTable(1)
	dialect.Assign(l, t, l.CheckAny(2), l.CheckAny(3))
	return Return(l, t)
}

// withAnyMessage makes debug.traceback show any message. gopher-lua's drops one that is no string,
// such as the error of a call, and takes a coroutine's message for the level.
func (s *Session) withAnyMessage(traceback lua.LGFunction) lua.LGFunction {
	return func(l *lua.LState) int {
		at := 1
		_, ofCoroutine := l.Get(1).(*lua.LState)
		if ofCoroutine {
			at = 2
		}
		message := l.Get(at)
		if _, isLevel := message.(lua.LNumber); message == lua.LNil || (ofCoroutine && isLevel) {
			return traceback(l)
		}
		text := s.Text(message)
		if ofCoroutine {
			l.Remove(at)
		} else {
			l.Replace(at, lua.LNil)
		}
		traceback(l)
		if text == "" {
			return 1
		}
		return Return(l, lua.LString(text+"\n"+luastd.Pop(l).String()))
	}
}

// coroutineStatus returns the status of thread, as l sees it. gopher-lua calls a coroutine
// suspended unless it has resumed l directly, though it may also be further up, or waiting in
// another task.
func coroutineStatus(l, thread *lua.LState) string {
	_, isCoroutine := thread.Context().(coroutineContext) // and not a task's own thread
	switch {
	case thread.Dead:
		return "dead"
	case thread == l:
		return "running"
	case thread.Parent != nil || !isCoroutine:
		return "normal"
	}
	return "suspended"
}
