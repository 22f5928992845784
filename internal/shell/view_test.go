package shell

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

// randomTable returns an expression for a table with any mix of keys, which are assigned in any order.
func randomTable(rng *rand.Rand, depth int) string {
	keys := []string{"1", "2", "3", "1", "2", "4", "0", "-1", "1.5", "true", `"1"`, `""`, `"a"`, `"b"`, `"end"`, `"$map"`, `"\255"`}
	scalars := []string{"nil", "false", "7", "0.1", "2^60", "0/0", "-1/0", `""`, `"5"`, `"é\n\27"`, `"\255"`, `json.decode("[]")`}
	source := "(function() local t = {} "
	for range rng.IntN(7) {
		value := scalars[rng.IntN(len(scalars))]
		if depth < 3 && rng.IntN(4) == 0 {
			value = randomTable(rng, depth+1)
		}
		source += fmt.Sprintf("t[%s] = %s ", keys[rng.IntN(len(keys))], value)
	}
	return source + "return t end)()"
}

// viewSession has the object o, whose tables are too large for the first page of .table.
func viewSession(t *testing.T) (*Session, func(string) string) {
	s, c, input := inventorySession(t, nil)
	rng := rand.New(rand.NewPCG(1, 2))
	var rows []string
	for range 4 * tableRowsMax {
		rows = append(rows, randomTable(rng, 0))
	}
	source := `local O = object("o")
		function O:init()
			self.list = {` + strings.Join(rows, ",\n") + `}
			self.map, self.pairs = {"first", [true] = 5}, {}
			for i, row in ipairs(self.list) do
				self.map["k" .. i] = copy(row)
				self.pairs[i] = {"k" .. i, {a = i}}
			end
		end
		function O.query:get(name) return self[name] end
		function O.query:several() return self.list[1], nil, "text", self.list[2] end
		function O.replicated:clear() self.list = {} end`
	if _, _, err := c.Deploy(t.Context(), []command.Script{{Name: "o.lua", Source: source}}); err != nil {
		t.Fatal(err)
	}
	if err := s.Refresh(t.Context()); err != nil {
		t.Fatal(err)
	}
	return s, input
}

// The command call prints from the encoded results, and the prompt from Lua tables.
func TestCallPrintsLikeThePrompt(t *testing.T) {
	s, input := viewSession(t)
	for _, asJSON := range []bool{false, true} {
		s.JSON.Store(asJSON)
		for _, c := range []struct {
			source, method string
			args           []lua.LValue
		}{
			{`o:get("list")`, "get", []lua.LValue{lua.LString("list")}},
			{`o:get("map")`, "get", []lua.LValue{lua.LString("map")}},
			{`o:several()`, "several", nil},
		} {
			want := input(c.source)
			err := s.CallParsed(t.Context(), nil, "o", c.method, c.args, nil)
			if got := input(""); err != nil || got != want {
				t.Errorf("%s: got the error %v and\n%s\nwant\n%s", c.source, err, got, want)
			}
		}
	}
}

// Without a terminal, .table prints a table in the state from its encoding, and a result from Lua tables.
func TestTableOfTheStateIsLikeThatOfACopy(t *testing.T) {
	s, input := viewSession(t)
	table := func(argument string) string {
		if err := s.Table(t.Context(), "input", 1, argument); err != nil {
			t.Fatalf("%s: %v", argument, err)
		}
		return input("")
	}
	for _, name := range []string{"map", "pairs", "list"} {
		for _, fields := range []string{"", "*", "a, b.a, 1, 2[1], ''"} {
			want := table(fmt.Sprintf("o:get(%q) %s", name, fields))
			if got := table("o." + name + " " + fields); got != want {
				t.Errorf("o.%s %s: got\n%s\nwant\n%s", name, fields, got, want)
			}
			if _, ok := s.last.(luatext.View); !ok {
				t.Errorf("o.%s %s: the table was kept as %T, want it encoded", name, fields, s.last)
			}
		}
	}
	if got := input("o:clear() return #_, type(_[1])"); got != "200\n\"table\"" {
		t.Errorf("_ after a change: got %q, want the 200 tables that were printed", got)
	}
}
