package rehearsal

import (
	"fmt"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/luafsm"
)

// bookScript takes a version, the code that adapts a new row r, and the code that migrates an old one.
// Its init stands for the logged calls, so the replay is a new cluster with version 2.
const bookScript = `local B = object("book", {version = %d})
local function status(r) r.status, r.paid, r.void = r.void and "void" or r.paid and "paid" or "open", nil, nil end
local function join(r) r.name, r.first, r.last = r.first .. " " .. r.last, nil, nil end
local function move(self, id, r) self.moved = self.moved or {} self.moved[id], self.rows[id] = r, nil end
function B:init()
  self.rows, self.cache = {}, {}
  for i = 1, 60 do
    local id, time = "n" .. i, 1800000000 + i * 1.37
    local r = {paid = i %% 4 == 0, void = i %% 6 == 1 or nil, first = "F" .. i, last = "L" .. i, euros = i * 1.25, level = i %% 3}
    self.rows[id], self.cache[id] = r, "c" .. i
    %s
  end
end
function B:migrate()
  for i = 1, 60 do
    local id = "n" .. i
    local r = self.rows[id]
    %s
  end
end`

func TestTheReplayDecides(t *testing.T) {
	effort.Long(t)
	const cents, noCache = `r.cents, r.euros = r.euros * 100, nil `, `self.cache[id] = nil `
	for name, c := range map[string]struct{ methods, migrate, lost string }{
		"merged flags":         {`status(r)`, `status(r)`, ""},
		"joined names":         {`join(r)`, `join(r)`, ""},
		"a dropped cache":      {noCache, noCache, ""},
		"an obsolete field":    {`r.level = nil`, `r.level = nil`, ""},
		"a stamp left out":     {`join(r) r.at = time`, `join(r)`, ""},
		"a stamp filled in":    {`status(r) join(r) r.at = time`, `status(r) join(r) r.at = 0`, ""},
		"new ids":              {`join(r) r.seq = i + 7`, `join(r) r.seq = i`, ""},
		"a new counter":        {cents + `r.edits = i % 5`, cents + `r.edits = 0`, ""},
		"a count of payments":  {`r.payments = r.paid and 1 or 0 status(r)`, `status(r) r.payments = 0`, ""},
		"another default":      {`r.level, r.origin = nil, "web"`, `r.level, r.origin = nil, "legacy"`, ""},
		"a new table":          {noCache + `self.seen = self.seen or {} self.seen[id] = time`, noCache, ""},
		"a new fee":            {`r.euros = r.euros + 1 status(r) move(self, id, r)`, `status(r) move(self, id, r)`, ""},
		"arguments in cents":   {`r.cents, r.euros = r.euros, nil`, cents, ""},
		"records from clients": {``, `join(r)`, ""},

		"a misspelt flag":       {`status(r)`, `r.paid = r.payed status(r)`, "15 book.rows[*].status"},
		"a forgotten flag":      {`status(r) join(r) r.at = time`, `r.void = nil status(r) join(r)`, "10 book.rows[*].status"},
		"a flag in a new table": {`status(r) move(self, id, r)`, `r.paid = nil status(r) move(self, id, r)`, "15 book.moved[*].status"},
		"a reset flag":          {``, `r.paid = r.payed or false`, "15 book.rows[*].paid"},
		"a wrong code":          {`r.tier, r.level = r.level == 2 and "gold" or "plain", nil`, `r.tier, r.level = r.level == 1 and "gold" or "plain", nil`, "40 book.rows[*].tier"},
		"a misspelt name":       {`r.given, r.first = r.first, nil`, `r.given, r.first = r.frist, nil`, "60 book.rows[*].given"},
		"half a name":           {`join(r)`, `r.last = "" join(r)`, "60 book.rows[*].name"},
		"a wrong factor":        {cents, `r.cents, r.euros = r.euros * 10, nil`, "60 book.rows[*].cents"},
		"a default for all":     {cents, `r.cents, r.euros = (r.euro or 0) * 100, nil`, "60 book.rows[*].cents"},
		"a field still in use":  {``, `r.level = nil`, "60 book.rows[*].level"},
		"one row":               {``, `self.rows["n" .. 7] = nil`, "1 book.rows"},
		"rows not moved":        {`move(self, id, r)`, `move(self, id, i > 5 and r or nil)`, "5 book.moved"},
	} {
		scripts := []command.Script{{Name: "book.lua", Source: fmt.Sprintf(bookScript, 2, c.methods, c.migrate)}}
		final, err := new(Past).migrate(t.Context(), machineWith(t, "book.lua", fmt.Sprintf(bookScript, 1, "", "")), scripts, nil, nil)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		g, err := final.compare(replay{machine: machineWith(t, "book.lua", scripts[0].Source)})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		lost := ""
		for _, l := range g.Losses {
			lost += fmt.Sprint(l.Count, " ", l.Path)
		}
		if lost != c.lost || len(g.Disappears) > 0 {
			t.Errorf("%s: got the loss %q and the unchecked %v, want the loss %q", name, lost, g.Disappears, c.lost)
		}
	}
}

func machineWith(t *testing.T, name, source string) *luafsm.Machine {
	t.Helper()
	m := luafsm.NewCurrent(luafsm.Options{})
	if err := deployNow(m, []command.Script{{Name: name, Source: source}}, nil); err != nil {
		t.Fatal(err)
	}
	return m
}
