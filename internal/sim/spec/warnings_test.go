package spec

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestLintAndRestartWarnings(t *testing.T) {
	dir := t.TempDir()
	for name, source := range map[string]string{
		"vault.lua": "local V = object 'vault'\n---@private\nfunction V.replicated:wipe() end",
		"vault_spec.lua": `test("running", function(t) t:restart(t:leader()) end)
test("killed", function(t) local n = t:leader() t:kill(n) t:restart(n) end)`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(source), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	r, text := defaultConfig(2).run(t, load(t, dir))
	for _, want := range []string{"vault.lua:2:4: @private has no effect", "vault_spec.lua:1: t:restart has no effect"} {
		if strings.Count(text, want) != 1 {
			t.Errorf("want %q once in\n%s", want, text)
		}
	}
	if !r.Passed || len(r.Tests[1].Warnings) > 0 {
		t.Error(text)
	}
}

// A spec gets a warning for what it contains but never checked. A correct spec may skip code, and
// gets none.
func TestUncheckedLines(t *testing.T) {
	const script = `local S = object "stock"
function S:init() self.n = 0 end
function S.replicated:hold(who) self.holder = who end
function S.replicated:put(k, v) self[k] = v end
function S.query:held() if self.holder then return true end end
function S.query:initial() return self.holder:sub(1, 1) end
function S:each(f) return pcall(f) end
function S:wrapped(f) return xpcall(function() f() end, function(e) return e end) end
function S:probe() assert(self.hold, 1) return pcall(function() return self.holder.name end) end`
	const (
		uncalled = "this callback never ran"
		noResult = "t:eventually: the function returns nothing"
		unused   = "this user never ran anything"
	)
	const caught = "a method caught this error"
	// In these specs, before is on line 1 and the body of the function is on line 2.
	never := func(before, body string) string {
		return "test('a', function(t) " + before + "\nt:fails('not met', function() t:eventually(function() " + body + " end, 0.2) end) end)"
	}
	callback := func(body string) string {
		return "test('a', function(t) stock:each(function(v) " + body + " end) end)"
	}
	worker := func(body string) string {
		return "test('a', function(t) queue:put(1)\nlocal w = queue:run(function(v) " + body + " end)\nt:eventually(function() return w.done + w.failed > 0 end) w:stop() end)"
	}
	watching := func(before, body string) string {
		return "test('a', function(t) t:equal(stock.n, 0) " + before + "\nwatch('x', function(k) " + body + " end) end)"
	}
	const assertion, undefined = "this assertion never ran", "this test was never defined"
	for _, c := range []struct{ name, spec, want string }{
		{"empty loop", "test('a', function(t) t:equal(stock.n, 0)\nfor _, v in ipairs({a = 1}) do t:equal(v, 2)\nt:truthy(v) end end)", ":2: " + assertion},
		{"callback", "test('a', function(x) x:equal(stock.n, 0)\nstring.gsub('', 'a', function(v) assert(v) end) end)", ":2: " + assertion},
		{"helper", "local function check(t, list)\nfor i = 1, #list do t:truthy(list[i]) end end\ntest('a', function(t) t:equal(stock.n, 0) check(t, {}) end)", ":2: " + assertion},
		{"after the error", "test('a', function(t) t:fails('x', function() t:equal(stock.n, 0) error('x')\nt:truthy(false) end) end)", ":2: " + assertion},
		{"ipairs over a map", "test('a', function(t) t:equal(stock.n, 0) end)\nfor k in ipairs({a = 1}) do test(k, function(t)\nt:equal(1, 2) end) end", ":2: " + undefined},
		{"uncalled suite", "test('a', function(t) t:equal(stock.n, 0) end)\nlocal function suite() test('b', function(t) end)\ntest('c', function(t) end) end", ":2: " + undefined},
		{"misspelt field", "test('a', function(t)\nt:falsy(stock.holdr) end)", ":2: stock.holdr is nil"},
		{"misspelt method", "test('a', function(t)\nt:falsy(pcall(function() stock:hodl() end)) end)", ":2: t:falsy accepted an error"},
		{"expected text in a list of methods", "test('a', function(t)\nt:fails('held', function() stock:zzzzzz() end) end)", ":2: t:fails accepted an error"},
		{"expected text in a suggestion", "test('a', function(t)\nt:fails('hold', function() stock:hodl() end) end)", ":2: t:fails accepted an error"},
		{"call not awaited", "test('a', function(t)\nassert(stock.async:hold('a')) end)", ":2: assert: got an asynchronous call"},
		{"returned error", "test('a', function(t) stock:hold('a') return nil, 'failed' end)", "the test returned nil and a message"},
		{"condition without return", never("", "local _ = stock.n == 0"), ":2: " + noResult},
		{"assertion as a condition", never("", "t:equal(stock.n, 0)"), ":2: " + noResult},
		{"returned assertion", never("", "return t:equal(stock.n, 0)"), ":2: " + noResult},
		{"condition with a bare return", never("", "if stock.n == 0 then return end"), ":2: " + noResult},
		{"condition in a helper without return", never("local function empty() local _ = stock.n == 0 end", "return empty()"), ":2: " + noResult},
		{"condition that drops a helper's result", never("local function empty() return stock.n == 0 end", "empty()"), ":2: " + noResult},
		{"watch with a helper", watching("local function check(k) t:equal(k, 1) end", "check(k)"), ":2: " + uncalled},
		{"watch with global helpers", watching("function inner(k) assert(k) end function outer(k) inner(k) end", "outer(k)"), ":2: " + uncalled},
		{"watch with a method", watching("local C = {} function C:check(k) t:equal(k, 1) end local c = setmetatable({}, {__index = C})", "c:check(k)"), ":2: " + uncalled},
		{"watch with a nested function", watching("", "t:client():run(function() t:equal(k, 1) end)"), ":2: " + uncalled},
		{"timer with a helper", "test('a', function(t) stock:hold('a') local function check() t:equal(stock.n, 1) end\nevery(9, function() check() end) end)", ":2: " + uncalled},
		{"watched query that fails", "test('a', function(t)\nwatch('stock:initial()', print) t:sleep(10) t:equal(stock.n, 0) end)", "watch of stock:initial(): script:"},
		{"watched query with on_error", "test('a', function(t)\nwatch({query = 'stock:initial()', on_error = print}, print) t:sleep(10) t:equal(stock.n, 0) end)", ""},
		{"misspelt method in a worker", worker("stock:hodl()"), caught},
		{"misspelt object in a callback", callback("stok:hold()"), caught},
		{"crash in a callback", callback("return v.id.x"), caught},
		{"crash of a method in a callback", callback("counter:inc({})"), caught},
		{"misspelt method in a callback", callback("stock:hodl()"), caught},
		{"misspelt method in a wrapped callback", "test('a', function(t) stock:wrapped(function() stock:hodl() end) end)", caught},
		{"misspelt method in a scheduled job", "test('a', function(t) scheduler:set('j', '* * * * *') local w = scheduler:run('j', function() stock:hodl() end) t:eventually(function() return w.problem end, 90) w:stop() end)", caught},
		{"assert of a method", "test('a', function(t)\nassert(stock.held) end)", ":2: assert: got a function"},
		{"assert of a local method", "test('a', function(t)\nassert(stock.each) end)", ":2: assert: got a function"},
		{"assert with swapped arguments", "test('a', function(t)\nassert('n is 5', stock.n == 5) end)", ":2: assert: the second argument is only a message"},
		{"assert of two values", "test('a', function(t)\nassert(stock.n, 5) end)", ":2: assert: the second argument is only a message"},
		{"second expected result", "test('a', function(t)\nt:equal(stock.n, 0, 99) end)", ":2: t:equal: the last argument is only a message"},
		{"table as a message", "test('a', function(t)\nt:falsy(stock.holder, {}) end)", ":2: t:falsy: the last argument is only a message"},
		{"counter as a message", "test('a', function(t) for i = 1, 2 do t:equal(stock.n, 0, i) t:near(stock.n, 0, 1) end end)", ""},
		{"client named like a user", "test('a', function(t) t:user('ann', 'read')\nt:client('ann'):run(stock.hold, stock, 'a') end)", ":2: t:client: this client has all permissions"},
		{"user named like a client", "test('a', function(t) local ann = t:client('ann')\nt:user('ann', 'read') ann:run(stock.hold, stock, 'a') end)", ":2: t:user: this user is separate"},
		{"call outside the user", "test('a', function(t)\nt:user('ann', 'read') stock:hold('a') end)", ":2: " + unused},
		{"misspelt user", "test('a', function(t)\nt:user('ann', 'read')\nt:user('anne'):run(stock.hold, stock, 'a') end)", ":2: " + unused},

		{"job that fails on purpose", worker("error('no')"), ""},
		{"callback with its own pcall", callback("pcall(function() stock:hodl() end)"), ""},
		{"script that probes", "test('a', function(t) stock:probe() end)", ""},
		{"idiomatic assert", "test('a', function(t) local f, e = loadstring('return 1') assert(f, e) assert(stock.n == 0, 1) assert(('a'):gsub('a', 'b')) end)", ""},
		{"false condition", never("", "return stock.n == 1"), ""},
		{"condition in a branch", never("", "if stock.n == 1 then return true end"), ""},
		{"condition in a helper's branch", never("local function one() if stock.n == 1 then return true end end", "return one()"), ""},
		{"condition in a method's branch", never("", "return stock:held()"), ""},
		{"condition in a guarded call", never("", "if stock.n == 1 then return stock:held() end"), ""},
		{"watch that must not run", watching("local H = {check = function() t:equal(1, 1) end} function H.no(k) t:fail() H.no(k) end H.check()", "H.no(k)"), ""},
		{"user of another test", "local function ann(t) return t:user('ann') end\ntest('a', function(t) ann(t) stock:hold('a') end)\ntest('b', function(t) ann(t):start(stock.hold, stock, 'a') end)", ""},
		{"expected error", "test('a', function(t) t:falsy(pcall(stock.put, stock)) end)", ""},
		{"deep and cyclic tables", "local function ring(n) local first = {n = 1} local last = first for _ = 1, 200 do last = {last} end first.last, last.n = last, n return first end\ntest('a', function(t) t:equal(ring(1), ring(1)) t:differ(ring(1), ring(2)) end)", ""},
		{"nil field", "test('a', function(t) t:falsy(stock.holder) end)", ""},
		{"computed field", "test('a', function(t) t:falsy(stock.x) stock:put('x', 1) t:falsy(stock['y' .. 1]) end)", ""},
		{"branches", "test('a', function(t) if stock.n == 0 then t:truthy(true) else\nt:equal(1, 2) end\nlocal _ = true or t:falsy(1)\nwhile false do t:near(1, 2, 0) end end)", ""},
		{"early return", "test('a', function(t) t:equal(stock.n, 0) if true then return end\nt:equal(1, 2) end)", ""},
		{"guarded helper", "local function inner(t) t:equal(1, 2) end\nlocal function outer(t) inner(t) end\ntest('a', function(t) t:equal(stock.n, 0) if false then outer(t) end end)", ""},
		{"must not run", "test('a', function(t) t:equal(stock.n, 0) for _ in pairs({}) do\nt:fail() assert(false) end end)", ""},
		{"one empty case", "for i = 0, 1 do test('a' .. i, function(t) t:equal(stock.n, 0)\nfor _ = 1, i do t:truthy(i) end end) end", ""},
		{"one seed", "test('a', function(t) t:equal(stock.n, 0)\nfor _ = 1, t.seed do t:truthy(true) end end)", ""},
		{"skipped", "local function check(t) t:equal(1, 2) end\ntest('a', function(t) t:skip() check(t)\nt:equal(1, 2) end)", ""},
		{"guarded test", "test('a', function(t) t:equal(stock.n, 0) end)\nif false then test('b', function(t) t:equal(1, 2) end) end", ""},
		{"tail call and line breaks", "local function last(t) return t:truthy(1) end\nlocal function first(t) return last(t) end\ntest(\n'a', function(t) first(t) t\n:equal(\nstock.n,\n0) end)", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			for name, source := range map[string]string{"stock.lua": script, "stock_spec.lua": c.spec} {
				if err := os.WriteFile(filepath.Join(dir, name), []byte(source), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			r, text := defaultConfig(1).run(t, load(t, dir))
			warnings := 0
			for _, result := range r.Tests {
				warnings += len(result.Warnings)
			}
			if !r.Passed || warnings != min(len(c.want), 1) || !strings.Contains(text, c.want) {
				t.Errorf("want the warning %q and no other in\n%s", c.want, text)
			}
		})
	}
}
