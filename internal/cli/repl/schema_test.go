package repl

import (
	"os"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/shell/luatext"
)

const tillScript = `---@alias Coin 1|2

---@class Sale
---@field coins Coin[] as paid

--- A till.
---@class Till: syncsh.Object<Till>
--- By number.
---@field sales table<integer, Sale>
local Till = object("till", {schema = "Till"})
function Till:init() self.sales = {} end
`

// tillWithTotal has a new required field, which only init sets.
var tillWithTotal = strings.NewReplacer("local Till", "---@field total integer\nlocal Till", "{} end", "{} self.total = 0 end").Replace(tillScript)

func saveTill(t *testing.T, source string) {
	t.Helper()
	if err := os.WriteFile("till.lua", []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
}

func newTillPrompt(t *testing.T) *shopPrompt {
	t.Chdir(t.TempDir())
	p := newShopPrompt(t, nil)
	saveTill(t, tillScript)
	p.check(".load till.lua", "deployed till.lua")
	p.check(".exec till.sales[7] = {coins = {1}} return 0", "0")
	return p
}

func TestHelpShowsTheSchema(t *testing.T) {
	t.Cleanup(extendTabTimeout())
	p := newTillPrompt(t)
	const schema = "tables: sales schema Till: sales table<integer, Sale> Sale: coins Coin[] as paid Coin: 1|2"
	p.check("?till", "till: A till. "+schema)
	p.check(`object("spare", "till") return 0`, "0")
	p.check("?spare", "spare: an instance of till "+schema)
}

func TestAdviceToMigrate(t *testing.T) {
	p := newTillPrompt(t)
	p.check(`object("spare", "till") return 0`, "0")
	saveTill(t, tillWithTotal)
	const advice = "got nil to keep the data, loosen the class, or set the option version = 2 for till and convert these values in a method migrate"
	p.check(".load till.lua", advice)
	p.check(tillWithTotal+".deploy", advice)

	saveTill(t, strings.Replace(tillWithTotal, "{schema", "{version = 2, schema", 1)+"function Till:migrate() self.total = 1 end")
	p.check(".load till.lua", "deployed till.lua")
	p.check("till.sales[7].coins[1] + till.total + spare.total", "3")
}

func TestAdviceToStartOver(t *testing.T) {
	p := newTillPrompt(t)
	r := &reloader{console: p.console, paths: []string{"."}}
	reload := func(source string) (output string) {
		saveTill(t, source)
		scripts, saved, err := r.read()
		if err == nil {
			err = r.reload(t.Context(), scripts, saved)
		}
		if err != nil {
			output = luatext.ErrorText(err, false) + "\n"
			r.adviseStartingOver(t.Context(), err)
		}
		return output + p.out.Take()
	}
	expect := func(got, want string) {
		t.Helper()
		if !strings.HasSuffix(got, want+"\n") {
			t.Errorf("got %q, want it to end with %q", got, want)
		}
	}

	p.check(`object("spare", "till") return 0`, "0")
	expect(reload(tillWithTotal), "in a method migrate\nto start over without the data, restart syncsh dev") // an instance would block the drop
	p.check(".drop spare", "dropped spare")
	expect(reload(tillWithTotal), "to start over without the data, type '.drop till' and save till.lua again")
	p.check(".drop till", "dropped till")
	expect(reload(tillWithTotal), "deployed till.lua")
	p.check("till.total, till.sales[7] == nil", "0 true")
}
