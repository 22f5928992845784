package luafsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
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
	for _, c := range []struct {
		version          int
		init, more, want string
	}{
		{1, "self.approval = true", method("if self.approval or k then return 1 end"), "init sets bank.approval, but it stays nil in the existing object, as in other instances (1); raise the version"},
		{1, "self.approval = true", method("return self.approval or k > 9"), "bank.approval"},
		{1, "self.open = true", method("if self.open then self.open = false end"), "bank.open"},
		{1, "self.limits.week = 50", "", "bank.limits.week"},
		{1, "self.paused = false", method("return self.paused == false"), "bank.paused"},
		{1, "self:use()", method("self.fee = 5"), "bank.fee"},
		{1, "self.approval = true", method("if not self.approval then self:welcome() end"), "bank.approval"},
		{1, "self.fee = 5", method("if not self.paid then self.paid, self.fee = 0, 5 end"), "bank.fee"},
		{1, "self.fee = 5", method("if not k.seen then k.seen, self.fee = true, 0 end"), "bank.fee"},
		{1, "self.tags, self.n = {}, 0", method("if not self.tags then self.tags, self.n = {}, self.n + 1 end"), "bank.n"},
		{1, "self.tags = {}", method(`if type(self.tags) == "table" then self.tags = {} end`), "bank.tags"},
		{1, `after(60, "tick")`, "", "init sets a timer for bank:tick, but the existing object has none; raise the version"},
		{2, "self.fee = 5", "function Bank:migrate() end", "bank.fee, but it is nil after the migration"},
		{2, `after(60, "tick")`, "function Bank:migrate() end", "bank:tick, but the existing object has none; set it in migrate"},

		{2, `self.fee = 5 after(60, "tick")`, `function Bank:migrate() self.fee = 5 after(60, "tick") end`, ""},
		{1, "self.paid = 7", "", ""},
		{1, "self.paused = false", method("if self.paused then return end"), ""},
		{1, "self.tags = {a = 1}", method("self.tags = self.tags or {}"), ""},
		{1, "self.count = 0", method("self.count = (self.count or 0) + 1"), ""},
		{1, "self.tags = {}", method("if not self.tags then self.tags = {} end"), ""},
		{1, "self.tags = {}", method("if self.tags == nil then return end"), ""},
		{1, "self.tags = {}", method("local tags = self.tags if not tags then tags = {} self.tags = tags end"), ""},
		{1, "self.tags = {}", method("if self.tags then self.tags[k] = 1 else self.tags = {[k] = 1} end"), ""},
		{1, "self.tags = {}", method(`if type(self.tags) ~= "table" then self.tags = {} end`), ""},
		{1, "self.tags, self.n = {}, 0", method("if not self.tags then self.tags = {} self.n = 0 end"), ""},
		{1, "self.tags, self.n = {}, 0", method("if self.tags == nil then self.tags, self.n = {}, 0 end"), ""},
		{1, "self:setup()", method("if not self.tags then self:setup() end") + "function Bank.replicated:setup() self.tags, self.n = {}, 0 end", ""},
		{1, "self.tags = {}", "local function setup(s) s.tags = {} end " + method("if not self.tags then setup(self) end"), ""},
		{1, "self.limits.week = 0", method("self.limits[k] = (self.limits[k] or 0) + 1"), ""},
	} {
		r := newRig(t)
		r.mustDeploy("bank.lua", bankWith(1, "", ""))
		r.mustApply(command.AppendCreate(nil, 0, 0, "branch", "bank"))
		r.fireAll()
		digest := r.m.Digest()
		source := bankWith(c.version, c.init, c.more)
		trial := r.m.Try(command.AppendDeploy(nil, 0, 0, []command.Script{{Name: "bank.lua", Source: source}}), r.clock, false)
		if !succeeded(trial.Result) || r.m.Digest() != digest {
			t.Fatalf("%s\nthe trial has failed, or has changed the state", source)
		}
		if got := strings.Join(trial.Forgotten, "\n"); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s\ngot %q, want %q", source, got, c.want)
		}
	}
}
