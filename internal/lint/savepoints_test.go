package lint

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/scripts"
)

// Each case deploys scripts at machine version 14, upgrades, and then deploys them again, or others. Only that first
// deploy has the risk.
func TestChangedPcall(t *testing.T) {
	const (
		bank    = "== bank.lua\nlocal B = object 'bank'\n"
		catches = bank + "function B.replicated:try() pcall(error) end"
		util    = "== util.lua\nreturn {try = function(f) return pcall(f) end}\n"
		uses    = "local util = require 'util' function B.replicated:try() util.try(error) end\n"
		shop    = "== shop.lua\n\nlocal B = object 'shop'\n"
	)
	list, _ := scripts.Get("list.lua")
	for name, c := range map[string]struct{ before, after, want string }{
		"same source":                     {catches, catches, "bank.lua:2:29"},
		"changed source":                  {catches, bank + "\nfunction B:migrate() xpcall(error, type) end", "bank.lua:3:22"},
		"helper":                          {bank + "local function try(f) return pcall(f) end function B.replicated:f() try(error) end", "", "bank.lua:2:30"},
		"alias":                           {bank + "local try = pcall function B.replicated:f() try(error) end", "", "bank.lua:2:13"},
		"global table":                    {bank + "function B.replicated:try() _G.pcall(error) end", "", "bank.lua:2:32"},
		"module":                          {util + bank + uses, "", "bank.lua:1:1"},
		"unused module":                   {util, "", ""},
		"module of client code":           {util + bank + strings.Replace(uses, ".replicated", "", 1), "", ""},
		"module that is pcall":            {"== util.lua\nreturn pcall\n" + bank + "local try = require 'util' function B.replicated:try() try(error) end", "", "bank.lua:1:1"},
		"module that has pcall":           {"== util.lua\nreturn {try = pcall}\n" + bank + uses, "", "bank.lua:1:1"},
		"comment in the module":           {strings.Replace(util, "}", "} -- syncsh: ignore changed-pcall", 1) + bank + uses, "", "bank.lua:1:1"},
		"moved to a module":               {catches, util + bank + uses, "bank.lua:1:1"},
		"moved object":                    {catches, "== bank.lua\n\n" + strings.Replace(catches, "bank.lua", "money.lua", 1), "money.lua:2:29"},
		"one of two users":                {util + bank + uses + shop + uses, util + shop + uses, "shop.lua:2:1"},
		"new user of an old module":       {util + bank + uses, util + shop + uses, "shop.lua:2:1"},
		"changed module of an old script": {util + bank + uses, util + "-- edited", "bank.lua:1:1"},
		"new module":                      {bank, util + shop + uses, ""},
		"added method":                    {bank + "return B\n== more.lua\nlocal B = require 'bank' function B.replicated:try() pcall(error) end", bank + "return B\n", "bank.lua:1:1"},
		"shared table":                    {"== util.lua\nreturn {}\n" + bank + uses + "== more.lua\nrequire('util').try = function(f) pcall(f) end", bank + uses, "bank.lua:1:1"},
		"new pcall":                       {bank, catches, ""},
		"removed pcall":                   {catches, bank, ""},
		"other script":                    {catches, "== shop.lua\nlocal S = object 'shop' function S.replicated:try() pcall(error) end", ""},
		"query":                           {bank + "function B.query:try() return pcall(error) end", "", ""},
		"local method":                    {bank + "local function try() pcall(error) end function B:run() try() pcall(error) end", "", ""},
		"while loading":                   {bank + "pcall(error)", "", ""},
		"silenced":                        {catches, catches + " -- syncsh: ignore changed-pcall", ""},
		"built-in object":                 {"== list.lua\n" + strings.ReplaceAll(list.Source, "== ", "==\t"), "", ""},
	} {
		if c.after == "" {
			c.after = c.before
		}
		m := luafsm.New(luafsm.Options{})
		deploy := command.AppendDeploy(nil, 0, 0, scriptsOf(c.after))
		mustApply := func(cmd []byte) {
			if r := apply(m, cmd); r.Code != command.CodeOK {
				t.Fatalf("%s: %s", name, r.Message)
			}
		}
		risks := func() string {
			trial := m.Try(deploy, 0, false)
			var places []string
			for _, d := range diag.InReport(Report(&trial, scriptsOf(c.after), nil)) {
				if d.Code == diag.ChangedPcall && d.Level == diag.Risk {
					places = append(places, fmt.Sprintf("%s:%d:%d", d.File, d.Line, d.Col))
				}
			}
			return strings.Join(places, " ")
		}
		mustApply(command.AppendUpgrade(nil, 14))
		mustApply(command.AppendDeploy(nil, 0, 0, scriptsOf(c.before)))
		if got := risks(); got != "" {
			t.Errorf("%s: a deploy before the upgrade has a risk at %s", name, got)
		}
		mustApply(command.AppendUpgrade(nil, luafsm.MachineVersion))
		if got := risks(); got != c.want {
			t.Errorf("%s: got risks at %q, want %q", name, got, c.want)
		}
		mustApply(deploy)
		if got := risks(); got != "" {
			t.Errorf("%s: the next deploy has a risk at %s", name, got)
		}
	}
}

// An ordinary deploy gives savepoints to a source from before the upgrade, so it has the risk too. A rollback does not.
func TestChangedPcallInThePreviousSource(t *testing.T) {
	const bank = "== bank.lua\nlocal B = object 'bank'\n"
	old := scriptsOf(bank + "function B.replicated:try() pcall(error) end")
	m := luafsm.New(luafsm.Options{})
	for _, cmd := range [][]byte{
		command.AppendUpgrade(nil, 14),
		command.AppendDeploy(nil, 0, 0, old),
		command.AppendUpgrade(nil, luafsm.MachineVersion),
		command.AppendDeploy(nil, 0, 0, scriptsOf(bank)),
	} {
		if r := apply(m, cmd); r.Code != command.CodeOK {
			t.Fatal(r.Message)
		}
	}
	report := func(cmd []byte) string {
		trial := m.Try(cmd, 0, false)
		return strings.Join(Report(&trial, old, nil), "\n")
	}
	if got := report(command.AppendDeploy(nil, 0, 0, old)); !strings.Contains(got, "[changed-pcall]") {
		t.Errorf("a deploy has the report %q, want the risk changed-pcall", got)
	}
	if got := report(command.AppendRollback(nil, nil, old)); strings.Contains(got, "[changed-pcall]") {
		t.Errorf("a rollback has the report %q, want no changed-pcall", got)
	}
}
