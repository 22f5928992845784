package rehearsal

import (
	"fmt"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/history/historytest"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
)

// usersScript takes a version, the fields of a new user, and the bodies of ban, warn and migrate.
const usersScript = `local U = object("users", {version = %d})
function U:init() self.rows, self.set = {}, {} end
function U.replicated:add(id) self.rows[id] = {name = "N" .. id, %s} end
function U.replicated:ban(id) local u = self.rows[id] %s end
function U.replicated:warn(id) local u = self.rows[id] %s end
function U:migrate() for id, u in pairs(self.rows) do %s end end`

// A usersForm is one way to store who is banned or warned.
type usersForm struct{ fields, ban, warn string }

func (f usersForm) script(version int, migrate string) command.Script {
	return command.Script{Name: "users.lua", Source: fmt.Sprintf(usersScript, version, f.fields, f.ban, f.warn, migrate)}
}

// Each migration is rehearsed over the whole history, from a point where some users are banned already,
// and from one where all users exist.
func TestAbsenceIsAValue(t *testing.T) {
	effort.Long(t)
	var (
		state    = usersForm{`state = "active"`, `u.state = "banned"`, `u.state = "warned"`}
		flag     = usersForm{`banned = false`, `u.banned = true`, ``}
		sparse   = usersForm{``, `u.banned = true`, ``}
		twoFlags = usersForm{``, `u.banned = true`, `u.warned = true`}
		reason   = usersForm{`banned = false`, `u.banned, u.why = true, "W" .. id`, ``}
		mailed   = usersForm{``, `u.banned, u.mailed = true, true`, ``}
		set      = usersForm{``, `self.set[id] = true`, ``}
		mark     = usersForm{``, `u.mark = "out"`, `u.mark = "risky"`}
		blocked  = usersForm{``, `u.mark = "out"`, ``}
		stamped  = usersForm{``, `u.since = now()`, ``}
		allowed  = usersForm{`allowed = true`, `u.allowed = nil`, ``}
		struck   = usersForm{`strikes = 0`, `u.strikes, u.banned = 3, true`, `u.strikes = 1`}
	)
	const toMark = `u.mark, u.state = ({banned = "out", warned = "risky"})[u.state], nil`
	for name, c := range map[string]struct {
		old, next      usersForm
		correct, wrong string
	}{
		"a forgotten state":   {state, mark, toMark, `u.mark, u.state = ({warned = "risky"})[u.state], nil`},
		"merged states":       {state, mark, toMark, `u.mark, u.state = u.state ~= "active" and "risky" or nil, nil`},
		"a misspelt flag":     {flag, blocked, `u.mark, u.banned = u.banned and "out" or nil, nil`, `u.mark, u.banned = u.baned and "out" or nil, nil`},
		"an optional source":  {sparse, blocked, `u.mark, u.banned = u.banned and "out", nil`, `u.mark, u.banned = u.baned and "out", nil`},
		"two sources":         {twoFlags, mark, `u.mark, u.banned, u.warned = u.banned and "out" or u.warned and "risky", nil, nil`, `u.mark, u.banned, u.warned = u.warned and "risky", nil, nil`},
		"two optional flags":  {state, twoFlags, `u.banned, u.warned, u.state = u.state == "banned" or nil, u.state == "warned" or nil, nil`, `u.warned, u.state = u.state == "warned" or nil, nil`},
		"in place":            {flag, sparse, `u.banned = u.banned or nil`, `u.banned = u.baned or nil`},
		"into a set":          {flag, set, `self.set[id], u.banned = u.banned or nil, nil`, `self.set[id], u.banned = u.baned or nil, nil`},
		"out of a set":        {set, blocked, `u.mark, self.set[id] = self.set[id] and "out", nil`, `self.set[id] = nil`},
		"into a time":         {flag, stamped, `u.since, u.banned = u.banned and 0 or nil, nil`, `u.since, u.banned = u.baned and 0 or nil, nil`},
		"a ban as an absence": {flag, allowed, `u.allowed, u.banned = not u.banned or nil, nil`, `u.allowed, u.banned = not u.baned or nil, nil`},
		"a remaining reason": {reason, usersForm{``, `u.mark, u.why = "out", "W" .. id`, ``},
			`u.mark, u.banned = u.banned and "out" or nil, nil`, `u.banned = nil`},
		"a time beside strikes": {struck, usersForm{struck.fields, `u.strikes, u.since = 3, now()`, struck.warn},
			`u.since, u.banned = u.banned and 0, nil`, `u.banned = nil`},

		"a default for absence":       {state, mark, `u.mark, u.state = ({banned = "out", warned = "risky", active = "none"})[u.state], nil`, ""},
		"false for absence":           {state, sparse, `u.banned, u.state = u.state == "banned", nil`, ""},
		"a new time":                  {state, usersForm{``, `u.mark, u.at = "out", now()`, `u.mark = "risky"`}, toMark, ""},
		"a new constant":              {state, usersForm{``, `u.mark, u.via = "out", "api"`, `u.mark = "risky"`}, toMark, ""},
		"another constant":            {flag, blocked, `u.mark, u.banned = u.banned and "legacy" or nil, nil`, ""},
		"a redundant flag":            {mailed, usersForm{``, `u.banned, u.via = true, "api"`, ``}, `u.mailed = nil`, ""},
		"an unrelated field":          {flag, usersForm{``, ``, `u.mark = "risky"`}, `u.banned = nil`, ""},
		"a field of all the new rows": {flag, usersForm{`via = "api"`, ``, ``}, `u.banned = nil`, ""},
	} {
		fs := persist.NewMemFS()
		w := historytest.NewNode(t, "n1", fs)
		w.Commit(command.AppendUpgrade(nil, luafsm.MachineVersion))
		w.Deploy(c.old.script(1, ""))
		each := func(method string, from, to int) uint64 {
			var calls [][]byte
			for i := from; i <= to; i++ {
				calls = append(calls, historytest.Call("users", method, fmt.Sprint("u", i)))
			}
			return w.Commit(calls...)
		}
		each("add", 1, 10)
		each("warn", 3, 3)
		someBanned := each("ban", 1, 2)
		allExist := each("add", 11, 20)
		each("warn", 15, 16)
		last := each("ban", 11, 13)
		p := open(t, "n1", fs)
		starts := []uint64{someBanned, 0, allExist}
		if effort.Quick() {
			starts = starts[:1]
		}
		for _, from := range starts {
			for migrate, loses := range map[string]bool{c.correct: false, c.wrong: true} {
				if migrate == "" {
					continue
				}
				r, err := p.Rehearse(t.Context(), []command.Script{c.next.script(2, migrate)}, from, last)
				if err != nil {
					t.Fatalf("%s: %v", name, err)
				}
				if losses := r.Migration.Losses; (len(losses) > 0 && losses[0].Witnessed) != loses {
					t.Errorf("%s, from index %d: got the losses %+v for %s, want a loss: %v", name, from, losses, migrate, loses)
				}
			}
		}
	}
}
