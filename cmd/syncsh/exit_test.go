package main

import (
	"testing"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

func TestExitCodes(t *testing.T) {
	for code, want := range map[command.Code]int{
		command.CodeScript: 1, command.CodeBudget: 1, command.CodeNotFound: 1, command.CodeBadArgument: 1, command.CodeOverloaded: 1,
		command.CodeNoLeader: 3, command.CodeClosed: 3, command.CodeDiverged: 3, command.CodeTimeout: 4, command.CodeDenied: 5, command.CodeHappened: 1, command.CodeForgotten: 4,
	} {
		for _, err := range []error{&command.Error{Code: code}, &luatext.TracedError{Err: &command.Error{Code: code}}} {
			if got := exitCode(err); got != want {
				t.Errorf("%v: %d, want %d", err, got, want)
			}
		}
	}
	if got := exitCode(&clierr.UsageError{Text: "x"}); got != 2 {
		t.Errorf("usage: %d", got)
	}
	if got := exitCode(&luatext.LuaError{Text: "x"}); got != 1 {
		t.Errorf("an error of a script: %d", got)
	}
}
