package shell_test

import (
	"context"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/cli/repl"
	"github.com/syncsh/syncsh/internal/shell"
	"github.com/syncsh/syncsh/internal/shell/shelltest"
)

// runREPLInput runs the given text as if it had been typed into the REPL. It returns the output,
// followed by the error that stopped the input, if any.
func runREPLInput(t *testing.T, in string) string {
	t.Helper()
	out := shelltest.NewBuffer()
	f := shelltest.New()
	s := shell.New(shell.Config{Cluster: f, Out: out, Err: out})
	t.Cleanup(s.Close)
	err := repl.RunInput(context.Background(), repl.NewConsole(s, f, "stdin", nil), strings.NewReader(in))
	got := out.Take()
	if err != nil {
		got += "! " + err.Error()
	}
	return strings.TrimSpace(got)
}

func TestInputs(t *testing.T) {
	for _, c := range []struct{ name, in, want string }{
		{"call", "counter:inc(5)", "5"},
		{"statement", "x = counter:inc(5)\nprint(x)", "5"},
		{"locals stay", "local a, b = 1\nprint(a, b)\nlocal function f() return a end\nf()", "1\tnil\n1"},
		{"query and field", "counter:inc()\ncounter:get()\ncounter.value", "1\n1\n1"},
		{"several values", "counter:two()", "1\n2"},
		{"printed numbers", "print(0.1 + 0.2, 1e15)", "0.3\t1000000000000000"},
		{"nothing", "x = 1\n-- a comment\n", ""},
		{"nested field", "kv.data.x\nkv.data", "red\n{x = \"red\", y = {1, 2}}"},
		{"pairs", "for k, v in pairs(kv.data) do print(k, v) end\nfor k in pairs(counter) do print(k) end", "x\tred\ny\t{1, 2}\nvalue"},
		{"multi-line", "for i = 1, 2 do\n  counter:inc()\nend\ncounter.value", "2"},
		{"no object", "countr:inc()", "! stdin:1: no object or variable 'countr'; did you mean 'counter'?"},
		{"no method", "counter:icn()", "! not_found: no method 'icn' in counter; did you mean 'inc'?"},
		{"no method, nothing near", "counter:frobnicate()", "! not_found: no method 'frobnicate' in counter; it has get, inc, two"},
		{"assign", "counter.value = 3", "! stdin:1: counter.value can't be assigned directly: only replicated methods can change state; call counter:inc(by) or counter:two(), or repair the data with 'syncsh exec'"},
		{"assign nested", "kv.data.x = 3", "! stdin:1: kv.data.x can't be assigned directly: only replicated methods can change state; call kv:set(key, value), or repair the data with 'syncsh exec'"},
		{"insert", "table.insert(kv.data.y, 3)", "! stdin:1: kv.data.y can't be assigned directly: only replicated methods can change state; call kv:set(key, value), or repair the data with 'syncsh exec'"},
		{"insert in an object", "table.insert(kv, 3)", "! stdin:1: kv can't be assigned directly: only replicated methods can change state; call kv:set(key, value), or repair the data with 'syncsh exec'"},
		{"insert in a copy", "y = kv.data.y\ntable.insert(y, 3)\ny", "{1, 2, 3}"},
		{"insert in own table", "x = {y = {}}\ntable.insert(x.y, 3)\nrawset(x.y, 2, 4)\ntable.insert(x.z, 1)", "{3, 4}\n! stdin:4: bad argument #1 to insert (table expected, got nil)"},
		{"emit", "emit('x')", "! stdin:1: no object or variable 'emit'; it is only available in replicated code"},
		{"local method that changes state", "lock:keep(1)", "! lock.lua:12: t.list[...] can't be assigned directly: only replicated methods can change state; write function Lock.replicated:keep(...)"},
		{"local method that emits", "lock:tell()", "! lock.lua:14: no object or variable 'emit'; it is only available in replicated code: write function Lock.replicated:tell(...)"},
		{"assign in own table", "kv = {data = {}}\nkv.data.x = 3\nkv.data.x", "3"},
		{"object's name given back", "counter = counter:inc()\ncounter\ncounter = nil\ncounter:inc()", "1\n2"},
		{"unfinished as in Python", "x = 1\nfor i = 1, 2: print(i)\n", "! stdin:2:13: syntax error near ':'; a block is written for k, v in pairs(t) do ... end"},
		{"unfinished as in Python, blamed below", "if counter: print(1)\n", "! stdin:1: incomplete statement at end of input; a block is written if x then ... end"},
		{"syntax", "x = = 3", "! stdin:1:5: syntax error near '='"},
		{"syntax in expression", "1 + + 2", "! stdin:1:5: syntax error near '+'"},
		{"line numbers", "x = 1\n\nerror('boom')", "! stdin:3: boom"},
		{"unfinished", "for i = 1, 2 do\nprint(i)", "! stdin:1: incomplete statement at end of input"},
		{"no such number", "-1234567890123456789", "! stdin:1: numbers are 64-bit floats, which can't hold '1234567890123456789'; write it as text, in quotes"},
		{"unfinished string", "x = \"abc", "! stdin:2:0: unterminated string near 'abc'"},
		{"error object", "counter:inc({})", "! script: counter.lua:12: number expected"},
		{"caught", "local ok, e = pcall(counter.inc, counter, {})\nprint(ok, e, e.code, e.message, e.value, e.index)", "false\tscript: counter.lua:12: number expected\tscript\tcounter.lua:12: number expected\tnil\t2"},
		{"concatenated", "local _, e = pcall(counter.inc, counter, {})\nprint('got ' .. e)", "got script: counter.lua:12: number expected"},
		{"function as argument", "counter:inc(print)", "! stdin:1: argument 1: functions can't be replicated; for a callback use counter.async:inc(...)"},
		{"thread as argument", "counter:inc({coroutine.create(print)})", "! stdin:1: counter:inc: argument 1[1]: a thread can't be replicated"},
		{"called with a dot", "counter.inc(5)", "! stdin:1: counter.inc(...): methods are called with a colon; use counter:inc(...)"},
		{"create", "object('hits', 'counter'):inc(2)\nhits", "2\nobject hits"},
		{"define here", "object 'x'", "! stdin:1: objects are defined in scripts: write the definition to a file and use `.load FILE` or `syncsh deploy FILE`; to create an instance of an existing object, use object(\"x\", \"prototype\")"},
		{"local method", "lock:where(3)", "\"here\"\nnil\n3"},
		{"local method's globals are its own", "lock:where()\npcall(function() return helper end)", "\"here\"\nnil\nnil\nfalse\n\"stdin:2: no object or variable 'helper'; did you mean 'help'?\""},
		{"local method fails", "lock:fail()", "! lock.lua:10: broken"},
		{"async", "counter.async:inc(1, function(res, err) print('counter =', res, err) end)\nprint(await(counter.async:inc()))", "answer"},
		{"async error", "counter.async:inc({}, function(res, err) print(res, err.code) end)", "nil\tscript"},
		{"async local", "local h = counter.async:inc()\nlock.async:where(1, function(a, err, b, c) print(a, err, b, c) end)\nprint(h:await())", ""},
		{"async, no method", "counter.async:icn()", "! not_found: no method 'icn' in counter; did you mean 'inc'?"},
		{"sleep", "sleep(0.001)\nprint('awake')", "awake"},
		{"after", "local t = after(0, function() print('later') end) print(t)", "timer\nlater"},
		{"stopped", "local t = after(100, print)\nt:stop()\nprint(t)", "timer, stopped"},
		{"yield across tasks", "local co = coroutine.wrap(function() sleep(0.001) coroutine.yield(1) sleep(0) return 2 end)\nprint(co(), co())", "1\t2"},
		{"error in callback", "counter.async:inc(1, function() error('in it') end)\nsleep(60)", "! stdin:1: in it"},
		{"exit", "exit(7)", "! exit 7"},
		{"exit in timer", "after(0, function() os.exit(3) end)\nsleep(60)", "! exit 3"},
		{"exit can't be caught", "pcall(exit, 4)\nprint('still here')", "! exit 4"},
		{"json", "json.encode({b = {1, 2}, a = 'x\"', [3] = true})\njson.decode('{\"k\":[1,null,2.5]}').k[3]", "{\"3\":true,\"a\":\"x\\\"\",\"b\":[1,2]}\n2.5"},
		{"json on", ".json on\ncounter:two()\nkv.data\nprint('x')", "[1,2]\n{\"x\":\"red\",\"y\":[1,2]}\nx"},
		{"help", "?counter", "counter: An object.\n  counter:get()    query\n  counter:inc(by)  replicated  Adds `by`.\n  counter:two()    replicated"},
		{"help of a method", "?counter.inc\nhelp('counter:inc')", "counter:inc(by)  (replicated)\n  Adds `by`.\ncounter:inc(by)  (replicated)\n  Adds `by`."},
		{"objects", ".objects", "OBJECT   SCRIPT       METHODS\ncounter  counter.lua  get inc two\nkv       kv.lua       set\nlock     lock.lua     acquire fail keep tell where"},
		{"unknown command", ".objcts", "! stdin:1: unknown command '.objcts'; did you mean '.objects'?"},
		{"nil indexed", "x = {}\n  x.y.z", "! stdin:2:5: attempt to index a nil value (field 'x.y')"},
		{"nil assigned to", "x = {}\nx.y.z = 1", "! stdin:2:3: attempt to index a nil value (field 'x.y')"},
		{"nil called", "x = {} x.y()", "! stdin:1:10: attempt to call a nil value (field 'x.y')"},
		{"nil method", "x = {}\nx:y()", "! stdin:2:3: attempt to call a nil value (method 'y')"},
		{"nil added", "x = {}\n1 + x.y", "! stdin:2:7: attempt to perform arithmetic on a nil value (field 'x.y')"},
		{"nil negated", "x = {};\n-x.y", "! stdin:2:4: attempt to perform arithmetic on a nil value (field 'x.y')"},
		{"nil's length", "x = {}\n#x.y", "! stdin:2:4: attempt to get length of a nil value (field 'x.y')"},
		{"nil joined", "x = {}\n'a' .. x.y", "! stdin:2:10: attempt to concatenate a nil value (field 'x.y')"},
		{"nil compared", "x = {}\nx.y > 1", "! stdin:2:3: attempt to compare number with nil (field 'x.y')"},
		{"nil, caught", "local _, e = pcall(function(a) return a.b end)\nprint(e)", "stdin:1:39: attempt to index a nil value (local 'a')"},
		{"not equal", "if 1 != 2 then end", "! stdin:1:6: Invalid token near '!'; Lua has no !=: write ~= for it"},
		{"plus equals", "x = 1\nx += 1", "! stdin:2:4: syntax error near '='; Lua has no +=: write x = x + y"},
		{"and", "x = 1\nx && 1", "! stdin:2:3: Invalid token near '&'; Lua has no &&: write and"},
		{"null", "print(null)", "! stdin:1: no object or variable 'null'; write nil"},
		{"else if", "x = 1\nif x then x = 2\nelse if x then x = 3 end", "! stdin:2: incomplete statement at end of input; else if at line 3 needs an end of its own: write elseif"},
		{"table.unpack", "table.unpack({1})", "! stdin:1:7: attempt to call a nil value (field 'table.unpack'); use unpack"},
		{"table.unpack, read", "(table.unpack or unpack)({1})", "1"},
		{"json of an object", "json.encode(kv)", "! stdin:1: json.encode: a cluster object can't be written as JSON; encode its fields instead, such as kv.FIELD"},
		{"json of an object within", "json.encode({kv})", "! stdin:1: json.encode: a cluster object can't be written as JSON; encode its fields instead, such as kv.FIELD"},
		{"json of a function", "json.encode(print)", "! stdin:1: json.encode: a function can't be written as JSON"},
		{"explained", "x = {}\n.explain countr:inc(1)", "! stdin:2: no object or variable 'countr'; did you mean 'counter'?"},
		{"explained with nil", "x = {}\n.explain counter:inc(x.y.z)", "! stdin:2:15: attempt to index a nil value (field 'x.y')"},
		{"quit", ".quit\nprint(1)", ""},
		{"recursion", "local function f() return 1 + f() end\nf()", "! stdin:1: stack overflow"},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := runREPLInput(t, c.in)
			want := c.want
			switch c.name {
			// In the case "async", the callback of the first call must print its result before the
			// script prints the result of the second call.
			case "async":
				want = "counter =\t1\tnil\n2"
			case "async local":
				// The asynchronous local method and the awaited call run concurrently, so their
				// output may appear in either order.
				if got != "here\tnil\tnil\t1\n1" && got != "1\nhere\tnil\tnil\t1" {
					t.Fatalf("got %q", got)
				}
				return
			case "recursion":
				if !strings.Contains(got, "stack overflow") {
					t.Fatalf("got %q", got)
				}
				return
			}
			if got != want {
				t.Fatalf("got  %q\nwant %q", got, want)
			}
		})
	}
}
