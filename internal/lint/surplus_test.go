package lint

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/scripts"
)

// wrongArgumentsIn returns the messages with that code, of a deploy that follows another.
func wrongArgumentsIn(t *testing.T, before, after []command.Script) string {
	t.Helper()
	m := luafsm.NewCurrent(luafsm.Options{})
	if r := apply(m, command.AppendDeploy(nil, 0, 0, before)); r.Code != command.CodeOK {
		t.Fatal(r.Message)
	}
	trial := m.Try(command.AppendDeploy(nil, 0, 0, after), 0, true)
	var messages []string
	for _, d := range brokenCalls(&trial, scriptCache{}) {
		if d.Code == diag.WrongArguments {
			messages = append(messages, d.Text)
		}
	}
	return strings.Join(messages, "; ")
}

func clubThatCalls(call string) command.Script {
	return command.Script{Name: "club.lua", Source: `object("books", "ledger")
local Club = object "club"
function Club.replicated:join(name, bonus, ...) ` + call + " end"}
}

func TestMethodsSurplusArgumentIsReported(t *testing.T) {
	ledger, _ := scripts.Get("ledger.lua")
	const tooMany = ":open takes (account), so argument #2 is one too many"
	for call, want := range map[string]string{
		`ledger:open(name, bonus)`:           "ledger" + tooMany,
		`ledger:open(name, tonumber(bonus))`: "ledger" + tooMany,
		`books:open(name, bonus)`:            "books" + tooMany,
		`ledger:open(name:gsub(" ", "-"))`:   "",
		`ledger:open(name, nil)`:             "",
		`ledger:open(name, ...)`:             "",
		`ledger.open(ledger, name)`:          "",
	} {
		if got := wrongArgumentsIn(t, []command.Script{ledger}, []command.Script{clubThatCalls(call)}); got != want {
			t.Errorf("%s: got %q, want %q", call, got, want)
		}
	}
}

// Such a call runs as before, so it must not keep the built-in object from being updated.
func TestSurplusArgumentOfAnUnchangedScriptIsNotReported(t *testing.T) {
	ledger, _ := scripts.Get("ledger.lua")
	lax := command.Script{Name: ledger.Name, Source: strings.NewReplacer(`object("ledger", {`, `object("ledger", {strict = false, `, `, fire = "expire_hold"`, "").Replace(ledger.Source)}
	if got := wrongArgumentsIn(t, []command.Script{lax, clubThatCalls(`ledger:open(name, bonus)`)}, []command.Script{ledger}); got != "" {
		t.Errorf("got %q, want nothing", got)
	}
}
