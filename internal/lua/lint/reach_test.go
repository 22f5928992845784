package lint

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

func TestUnavailableInModule(t *testing.T) {
	const (
		method = "function S.replicated:m() return m.f() end"
		clock  = "local M = {}\nfunction M.f() return os.time() end\nreturn M"
		want   = "m.lua:2:23: os.time: not available in replicated code; use now() (s:m uses this function)"
	)
	for _, c := range []struct{ use, module, want string }{
		{method, clock, want},
		{"local function h() return m.f() end function S.query:m() return h() end", clock, want},
		{"local f = m.f function S.replicated:m() return f() end", clock, want},
		{"function S:init() m:f() end", clock, "m.lua:2:23: os.time"},
		{method, "local M = {}\nfunction M.g() return os.time() end\nM.f = function() return M.g() end\nreturn M", want},
		{method, "local function f()\nreturn os.time() end\nreturn {f = f}", "m.lua:2:8: os.time"},
		{method, "local M = {f = function() watch('x') end}\nreturn M", "m.lua:1:27: watch"},
		{method, "local n = require 'n'\nreturn {f = function() return n.f() end}", "n.lua:2:23: os.time"},
		{"function S:m() return m.f() end", clock, ""},
		{"function S.replicated:m() return m.other() end", clock, ""},
		{method, "return {f = function() if os.time then return os.time() end end}", ""},
	} {
		got := formatFindings(Warnings([]command.Script{
			{Name: "s.lua", Source: "local m = require 'm'\nlocal S = object 's'\n" + c.use},
			{Name: "m.lua", Source: c.module},
			{Name: "n.lua", Source: clock},
		}))
		if !strings.HasPrefix(got, c.want) || c.want == "" && got != "" || strings.Contains(got, "\n") {
			t.Errorf("%s\n%s\n got %s\nwant %s", c.use, c.module, got, c.want)
		}
	}
}
