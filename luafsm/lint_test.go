package luafsm_test

import (
	"github.com/syncsh/syncsh/internal/lint"
	"github.com/syncsh/syncsh/luafsm"
)

func init() { luafsm.Lint = lint.Check }
