package lint

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
	"github.com/syncsh/syncsh/scripts"
)

// bankWith returns a script from its version, additions to its init, and further code.
func bankWith(version int, init, more string) string {
	return fmt.Sprintf(`local Bank = object("bank", {version = %d})
function Bank:init() self.paid, self.offer, self.limits = 0, 5, {day = 9} after(0, "welcome") %s end
function Bank.replicated:welcome() self.offer = nil end
function Bank.replicated:tick() end
%s`, version, init, more)
}

// An edited init is a risk exactly if the existing object would lack something that the code relies on.
func TestEditedInit(t *testing.T) {
	method := func(body string) string { return "function Bank.replicated:use(k) " + body + " end\n" }
	const (
		bump = "local function bump(t, key) t[key] = (t[key] or 0) + 1 end\n"
		shut = "function Bank.replicated:shut() self.open = false end"
	)
	for _, c := range []struct {
		version          int
		init, more, want string
	}{
		{1, "self.approval = true", method("if self.approval or k then return 1 end"), "init sets bank.approval, but it stays nil in the existing object, as in other instances (1); raise the version"},
		{1, "self.approval = true", method("return self.approval or k > 9"), "bank.approval"},
		{1, "self.open = true", method("if self.open then self.open = false end"), "bank.open"},
		{1, "self.limits.week = 50", "", "bank.limits.week"},
		{1, "self.paused = false", method("return self.paused == false"), "bank.paused"},
		{1, "self.paused = false", method("return bank.paused == false"), "bank.paused"},
		{1, "self.fee = 5", method("return bank.fee or 5"), ""},
		{1, "self:use()", method("self.fee = 5"), "bank.fee"},
		{1, "self.approval = true", method("if not self.approval then self:welcome() end"), "bank.approval"},
		{1, "self.fee = 5", method("if not self.paid then self.paid, self.fee = 0, 5 end"), "bank.fee"},
		{1, "self.fee = 5", method("if not k.seen then k.seen, self.fee = true, 0 end"), "bank.fee"},
		{1, "self.tags, self.n = {}, 0", method("if not self.tags then self.tags, self.n = {}, self.n + 1 end"), "bank.n"},
		{1, "self.tags = {}", method(`if type(self.tags) == "table" then self.tags = {} end`), "bank.tags"},
		{1, "self.tags = {}", method("if self.tags == nil then return end"), "bank.tags"},
		{1, "self.limit = 9", method("self.limit = k.limit or self.limit"), "bank.limit"},
		{1, "self.limit = 9", method("return k.limit or 0, self.limits.limit or 0, self.limit or k"), "bank.limit"},
		{1, "self.limit = 9", "function Bank:migrate() self.limit = self.limit or 9 end", "bank.limit"},
		{1, "self.limit = 9", "local Other = object 'other'\nfunction Other.query:get() return self.limit or 9 end", "bank.limit"},
		{1, "self.limit = 9", "local Page = {}\nfunction Page:size() return self.limit or 9 end", "bank.limit"},
		{1, "self.paused, self.last = false, 0", method("if not self.paused then self.last = now() end"), "bank.last"},
		{1, "self.limit = 9", bump + method("bump(self, 'paid')"), "bank.limit"},
		{1, "self.limits.week = 9", bump + "local function note(t, key) bump(t, key) end " + method("note(self.limits, 'day')"), "bank.limits.week"},
		{1, "self.limit = 9", method("if self.limit and k > self.limit then return end if self.limit then self.limit = self.limit - k end"), "bank.limit"},
		{1, "self.limit = 9", method("if self.limit and k > self.limit then return end self.limit = k"), "bank.limit"},
		{1, "self.open = true", method("if self.open then return end self.open = true") + shut, "bank.open"},
		{1, "self.open = true", method("if not self.open then self.open = true end") + shut, "bank.open"},
		{1, "self.fee = 5", method("return k(function(row) return row.fee or 0 end)"), "bank.fee"},
		{1, "self.fee = 5", method("local given = {fee = k} return self.fee or given.fee"), "bank.fee"},
		{1, "self.fee = 5", method("return k and self.fee or 0"), "bank.fee"},
		{1, `after(60, "tick")`, "", "init sets a timer for bank:tick, but the existing object has none; raise the version"},
		{2, "self.fee = 5", "function Bank:migrate() end", "bank.fee, but it is nil after the migration"},
		{2, `after(60, "tick")`, "function Bank:migrate() end", "bank:tick, but the existing object has none; set it in migrate"},

		{2, `self.fee = 5 after(60, "tick")`, `function Bank:migrate() self.fee = 5 after(60, "tick") end`, ""},
		{1, "self.paid = 7", "", ""},
		{1, "self.paused = false", method("if self.paused then return end"), ""},
		{1, "self.tags = {a = 1}", method("self.tags = self.tags or {}"), ""},
		{1, "self.count = 0", method("self.count = (self.count or 0) + 1"), ""},
		{1, "self.tags = {}", method("if not self.tags then self.tags = {} end"), ""},
		{1, "self.tags = {}", method("if self.tags then return end self.tags = {}"), ""},
		{1, "self.tags = {}", method("local tags = self.tags or copy(k) self.tags = tags"), ""},
		{1, "self.since = 1", method("self.since = self.since or now()"), ""},
		{1, "self.fee = 5", "local FEE = 2 + 3\n" + method("return self.fee or FEE"), ""},
		{1, "self.tags = {}", "local function tags(of) of.tags = of.tags or {} end\n" + method("tags(self)"), ""},
		{1, "self.tags = {}", "local util = require 'util'\n" + method("util.prepare(k, self)"), ""},
		{1, "self.fee = 5", "require('util').mix(Bank)", ""},
		{1, "self.limits.week = 0", method("local limits = self.limits return limits.week or 0"), ""},
		{1, "self.tags = {}", method("local tags = self.tags if not tags then tags = {} self.tags = tags end"), ""},
		{1, "self.tags = {}", method("if self.tags then self.tags[k] = 1 else self.tags = {[k] = 1} end"), ""},
		{1, "self.tags = {}", method(`if type(self.tags) ~= "table" then self.tags = {} end`), ""},
		{1, "self.tags, self.n = {}, 0", method("if not self.tags then self.tags = {} self.n = 0 end"), ""},
		{1, "self.tags, self.n = {}, 0", method("if self.tags == nil then self.tags, self.n = {}, 0 end"), ""},
		{1, "self:setup()", method("if not self.tags then self:setup() end") + "function Bank.replicated:setup() self.tags, self.n = {}, 0 end", ""},
		{1, "self.tags = {}", "local function setup(s) s.tags = {} end " + method("if not self.tags then setup(self) end"), ""},
		{1, "self.tags = {}", "local Mixin = {}\nfunction Mixin:tag() self.tags = self.tags or {} end\nBank.replicated.tag = Mixin.tag", ""},
		{1, "self.fee = 5", "local DEFAULTS = {fees = {card = 5}}\n" + method("return self.fee or DEFAULTS.fees.card"), ""},
		{1, "self.rate = 5", "local util = require 'util'\n" + method("return self.rate or util.RATE"), ""},
		{1, "self.calls = 0", bump + method("bump(self, 'calls')"), ""},
		{1, "self.limits.week = 0", bump + method("bump(self.limits, k)"), ""},
		{1, "self.open = true", method("if self.open == nil then self.open = true end") + shut, ""},
		{1, "self.ready, self.tags = true, {}", method("if not self.ready then self.ready, self.tags = true, {} end"), ""},
		{1, "self.fee = 5", method("return k.fee or self.fee or 5"), ""},
		{1, "self.fee = 5", method("return self.fee or k.fee or 5"), ""},
		{1, "self.serial = 0", method("self.serial = (self.serial or self.paid) + 1"), ""},
		{1, "self.best = 0", method("self.best = math.max(self.best or k, k)"), ""},
		{1, "self.tags = {}", "local h = {fill = function(s) s.tags = s.tags or {} end} " + method("h.fill(self)"), ""},
		{1, "self.tags = {}", "local fill fill = function(s) s.tags = s.tags or {} end " + method("fill(self)"), ""},
		{1, "self.tags = {}", "Bank.replicated.tag = function(bank) bank.tags = bank.tags or {} end", ""},
		{1, "self.limits.week = 0", method("self.limits[k] = (self.limits[k] or 0) + 1"), ""},
	} {
		m := machineWith(t, command.Script{Name: "bank.lua", Source: bankWith(1, "", "")}, util)
		apply(m, command.AppendCreate(nil, 0, 0, "branch", "bank"))
		for range 2 {
			tick := command.AppendBatch(nil, command.BatchHead{Clock: m.Clock() + 1000}, command.AppendTick(nil))
			m.Apply(raft.Entry{Index: m.Index() + 1, Span: 1, Kind: raft.EntryBatch, Data: tick}, new(luafsm.Results))
		}
		source := bankWith(c.version, c.init, c.more)
		if got := omissionsOf(t, m, source); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s\ngot %q, want %q", source, got, c.want)
		}
	}
}

var util = command.Script{Name: "util.lua", Source: `local M = {RATE = 5}
function M.prepare(_, state) if not state.tags then state.tags = {} end end
function M.mix(O) function O.query:price() return self.fee or 5 end end
return M`}

func machineWith(t *testing.T, scripts ...command.Script) *luafsm.Machine {
	m := luafsm.NewCurrent(luafsm.Options{})
	if r := apply(m, command.AppendDeploy(nil, 0, 0, scripts)); r.Code != command.CodeOK {
		t.Fatal(r.Message)
	}
	return m
}

// omissionsOf returns the lines about unmigrated-field in the report of a deploy of bank.lua.
func omissionsOf(t *testing.T, m *luafsm.Machine, source string) (lines string) {
	t.Helper()
	digest, deployed := m.Digest(), []command.Script{{Name: "bank.lua", Source: source}}
	trial := m.Try(command.AppendDeploy(nil, 0, 0, deployed), m.Clock(), false)
	if r := decode(trial.Result); r.Code != command.CodeOK || m.Digest() != digest {
		t.Fatalf("%s\nthe trial has changed the state, or failed: %s", source, r.Message)
	}
	for _, line := range Report(&trial, deployed, nil) {
		if strings.HasSuffix(line, "[unmigrated-field]") {
			lines += strings.TrimPrefix(line, "warning: ") + "\n"
		}
	}
	return lines
}

// Each omission has the line that causes it, so a comment accepts only that one.
func TestOmissionsHaveTheirOwnLines(t *testing.T) {
	m := machineWith(t, command.Script{Name: "bank.lua", Source: bankWith(1, "", "")})
	got := omissionsOf(t, m, `local Bank = object "bank"
local function prepare(bank)
  bank.fee = 5
end
function Bank:init()
  self.note = "" -- syncsh: ignore unmigrated-field
  self.limit = 1000
  self.limits = {day = 9,
    week = 50}
  prepare(self)
  after(60, "tick")
end
function Bank.replicated:tick() end
function Bank.replicated:welcome() end`)
	for _, want := range []string{"3:1: init sets bank.fee", "7:1: init sets bank.limit,", "9:1: init sets bank.limits.week", "11:1: init sets a timer"} {
		if !strings.Contains(got, "bank.lua:"+want) || strings.Contains(got, "note") {
			t.Errorf("got\n%swant %q, and nothing about note", got, want)
		}
	}
}

func TestOptionalFieldNeedsNoMigration(t *testing.T) {
	const script = `---@class Bank
---@field limits {day: integer, week?: integer}
---@field rates table<string, number>
---@field opened? number
local Bank = object("bank", {schema = "Bank"})
function Bank:init() self.limits, self.rates = {day = 9}, {} %s end`
	m := machineWith(t, command.Script{Name: "bank.lua", Source: fmt.Sprintf(script, "")})
	got := omissionsOf(t, m, fmt.Sprintf(script, "self.opened, self.limits.week, self.rates.eur = now(), 50, 1"))
	if strings.Count(got, "\n") != 1 || !strings.Contains(got, "bank.rates.eur") {
		t.Errorf("got %q, want only bank.rates.eur", got)
	}
}

// A new init that names an entry of another object is a risk, until migrate sets that entry too.
func TestInitWritesToOtherObjects(t *testing.T) {
	const script = `local Bank = object("bank", {version = %d})
local FEES = "fees"
function Bank:init()
  scheduler:set("report", 3600) ledger:open("till") queue:put("welcome")
  %s
end
function Bank:migrate() %s end`
	deployed := []command.Script{{Name: "bank.lua", Source: fmt.Sprintf(script, 1, "", "")}, {Name: "config.lua", Source: "object 'config'"}}
	for _, name := range []string{"scheduler", "ledger", "queue"} {
		builtIn, _ := scripts.Get(name + ".lua")
		deployed = append(deployed, builtIn)
	}
	m := machineWith(t, deployed...)
	if r := apply(m, command.AppendExec(nil, `queue:get() scheduler:remove("report")`, []byte{0x90})); r.Code != command.CodeOK {
		t.Fatal(r.Message)
	}
	for addition, want := range map[string]string{
		`ledger:open("rent")`:         "bank.lua:5:1: init of bank sets ledger.",
		`ledger:open(FEES)`:           "bank.lua:2:1: init of bank sets ledger.",
		`scheduler:set("restock", 9)`: "bank.lua:5:1: init of bank sets scheduler.",
		`config.rate = 5`:             "bank.lua:5:1: init of bank sets config.rate",
		`queue:put("again")`:          "",
		`ledger:open("n" .. index())`: "",
	} {
		if got := omissionsOf(t, m, fmt.Sprintf(script, 1, addition, "")); !strings.HasPrefix(got, want) || strings.Count(got, "\n") != min(len(want), 1) {
			t.Errorf("%s: got %q, want one line that begins with %q", addition, got, want)
		}
		if got := omissionsOf(t, m, fmt.Sprintf(script, 2, addition, addition)); got != "" {
			t.Errorf("%s in migrate too: got %q", addition, got)
		}
	}
}
