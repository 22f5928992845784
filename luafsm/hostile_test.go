package luafsm

import (
	"bytes"
	"flag"
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// Scripts that try to escape the sandbox or exhaust a node either fail with a known error code or
// are harmless. None changes the state.
func TestHostileScripts(t *testing.T) {
	effort.Long(t)
	for _, c := range []struct{ name, body, want string }{
		{"01 rep 3e9", `return #("x"):rep(3e9)`, "budget: t.lua:4: string too long"},
		{"02 rep 2^62", `return #("x"):rep(2^62)`, "budget: t.lua:4: string too long"},
		{"03 doubling", `local s = "xxxxxxxx" for i = 1, 40 do s = s .. s end`, "budget: t.lua:4: string too long"},
		{"03 many", `local t = {} local s = ("x"):rep(1e6) for i = 1, 1000 do t[i] = s .. i end`, "budget: t.lua:4: memory limit of a call reached"},
		{"04 far index", `local t = {} t[67108863] = 1 return #t`, "0"},
		{"05 insert far", `local t = {} table.insert(t, 6e7, 1)`, "script: t.lua:4: bad argument #2 to 'insert' (position out of bounds)"},
		{"06 .*b", `return (("a"):rep(1e5)):find(".*b")`, "budget: t.lua:4: instruction limit reached"},
		{"07 .-.-", `return (("a"):rep(300)):find(".-.-.-.-b")`, "budget: t.lua:4: instruction limit reached"},
		{"08 parentheses", `return (""):find(("("):rep(4e6))`, "script: t.lua:4: too many captures"},
		{"09 gsub", `local s, n = (("a"):rep(1e5)):gsub("a", "b") return n`, "100000"},
		{"10 widths", `return (("%1000000d"):rep(100)):format(1)`, "script: t.lua:4: invalid format (width or precision too long)"},
		{"11 format table", `return ("%s"):format({}), pcall(string.format, "%d", {}), pcall(string.format, "%p", {})`, "table false false t.lua:4: invalid option '%p' to 'format'"},
		{"12 unpack", `return unpack({}, 1, 1e7)`, "script: t.lua:4: too many results to unpack"},
		{"12 unpack far", `return pcall(unpack, {}, -2^60, 2^60)`, "false t.lua:4: too many results to unpack"},
		{"13 select", `return select(1e300, 1)`, ""},
		{"13 select back", `return select(-1e300, 1)`, "script: t.lua:4: bad argument #1 to 'select' (index out of range)"},
		{"14 find init", `return ("abc"):find("b", 100, true)`, "nil"},
		{"15 string metatable", `return getmetatable("")`, "nil"},
		{"15 setmetatable of a boolean", `return setmetatable(true, {})`, "script: t.lua:4: bad argument #1 to 'setmetatable' (table expected, got boolean)"},
		{"16 getfenv", `return getfenv(print)`, "script: t.lua:4: getfenv: not available in replicated code; leave it out"},
		{"16 setfenv", `setfenv(0, {})`, "script: t.lua:4: setfenv: not available in replicated code; leave it out"},
		{"17 braces", "return " + strings.Repeat("{", 120000), "bad_argument: t.lua:4:106: nested deeper than 100"},
		{"17 parentheses", "return " + strings.Repeat("(", 120000), "bad_argument: t.lua:4:106: nested deeper than 100"},
		{"17 not", "return " + strings.Repeat("not ", 60000) + "1", "bad_argument: t.lua:4:608: more than 150 operators in one expression"},
		{"17 minus", "return " + strings.Repeat("- ", 60000) + "1", "bad_argument: t.lua:4:308: more than 150 operators in one expression"},
		{"18 x+x", "return 1" + strings.Repeat("+self", 10000), "bad_argument: t.lua:4:759: more than 150 operators in one expression"},
		{"18 concat", "return 1" + strings.Repeat(" ..1", 10000), "bad_argument: t.lua:4:610: more than 150 operators in one expression"},
		{"18 power", "return 1" + strings.Repeat("^1", 10000), "bad_argument: t.lua:4:309: more than 150 operators in one expression"},
		{"18 index", "return self" + strings.Repeat(".a", 10000), "bad_argument: t.lua:4:312: more than 150 operators in one expression"},
		{"18 calls", "return self" + strings.Repeat("()", 10000), "bad_argument: t.lua:4:313: more than 150 operators in one expression"},
		{"18 elseif", "if 1 then " + strings.Repeat("elseif 1 then ", 10000) + "end", "bad_argument: t.lua:4:2111: more than 150 elseif in one if"},
		{"18 functions", strings.Repeat("return function() ", 1000) + strings.Repeat("end ", 1000), "bad_argument: t.lua:4:278: functions nested deeper than 16"},
		{"19 error with tostring", `error(setmetatable({}, {__tostring = function() while true do end end}))`, "script: (error object is a table value)"},
		{"20 self index", `local t = {} setmetatable(t, {__index = t}) return t.x`, "script: t.lua:4: '__index' chain too long; possibly a loop"},
		{"20 tostring", `local t t = setmetatable({}, {__tostring = function() return tostring(t) end}) return tostring(t)`, "budget: t.lua:4: stack overflow"},
		{"20 index function", `local t t = setmetatable({}, {__index = function(s, k) return s[k .. "x"] end}) return t.x`, "budget: t.lua:4: stack overflow"},
		{"21 endless pcall", `while true do pcall(function() while true do end end) end`, "budget: t.lua:4: instruction limit reached"},
		{"21 endless error", `while true do pcall(error, "x") end`, "budget: t.lua:4: instruction limit reached"},
		{"22 comparator removes", `local t = {} for i = 1, 100 do t[i] = i end table.sort(t, function(a, b) table.remove(t) return a < b end) return #t`, "100"},
		{"22 comparator lies", `local t = {} for i = 1, 100 do t[i] = i end table.sort(t, function() return true end) return #t`, "100"},
		{"23 coroutines", `coroutine.wrap(function() end)()`, "script: t.lua:4: coroutine.wrap: not available in replicated code; write a function"},
		{"24 cyclic result", `local t = {} t.t = t return t`, "script: t:run: result: t.t.t.t.t.t.t.t: tables are nested too deep, or a table contains itself"},
		{"24 deep result", `local t = {} for i = 1, 3e4 do t = {t} end return t`, "script: t:run: result: [1][1][1][1][1][1][1][1]: tables are nested too deep, or a table contains itself"},
		{"24 shared result", `local t = {} for i = 1, 90 do t = {t, t} end return t`, "budget: t:run: result: instruction limit reached"},
		{"24 cyclic copy", `local t = {} t.t = t return copy(t)`, "script: t.lua:4: tables are nested too deep, or a table contains itself"},
		{"24 cyclic json", `local t = {} t.t = t return json.encode(t)`, "script: t.lua:4: json.encode: tables are nested too deep, or a table contains itself"},
		{"25 function", `self.x = {y = print}`, "script: t:run: t.x.y: functions can't be replicated"},
		{"25 function as key", `self.x = {[print] = 1}`, "script: t:run: t.x: functions can't be keys in replicated state"},
		{"loop of folding marks", `local fold, s = require("syncsh.text").fold, ("\205\132\204\163"):rep(1e4) while true do fold(s) end`, "budget: t.lua:4: instruction limit reached"},
		{"loop of a long pattern", `local p = ("x"):rep(16e6) .. "." while true do (""):find(p) end`, "budget: t.lua:4: instruction limit reached"},
		{"loop of a long match", `local p = ("x"):rep(16e6) .. "." while true do (""):match(p) end`, "budget: t.lua:4: instruction limit reached"},
		{"loop of a long key of a string", `local s, k = "x", ("x"):rep(16e6) while true do local f = s[k] end`, "budget: t.lua:4: instruction limit reached"},
		{"loop of a long key of a definition", `local k = ("x"):rep(16e6) while true do local f = T[k] end` + manyMethods, "budget: t.lua:4: instruction limit reached"},
		{"loop of a long name of a method", `local k = ("x"):rep(16e6) while true do pcall(after, 1, k) end` + manyMethods, "budget: t.lua:4: instruction limit reached"},
		{"loop of a long name in an error", "local " + longName + " = rawget while true do pcall(function() " + longName + "(1) end) end", "budget: t.lua:4: instruction limit reached"},
		{"loop of a long global", "while true do local x = " + longName + " for i = 1, 10 do end end" + manyObjects, "budget: t.lua:4: instruction limit reached"},
		{"loop of a long separator", `local s = ("x"):rep(15e6) while true do table.concat({1}, s) end`, "budget: t.lua:4: instruction limit reached"},
		{"26 random 0", `return math.random(0)`, "script: t.lua:4: bad argument #1 to 'random' (interval is empty or too large)"},
		{"27 churn", `for i = 1, 20000 do self["k" .. i] = 1 self["k" .. i] = nil end`, ""},
		{"28 recursion", `local function f() return 1 + f() end return f()`, "budget: t.lua:4: stack overflow"},
		{"28 recursion in pcall", `local function f() pcall(f) end f()`, "budget: t.lua:4: stack overflow"},
		{"28 locals", strings.Repeat("local a ", 30000), "bad_argument: t.lua:4:199903: more than 50000 tokens in one script"},
		{"28 wide stack", `local function f(...) return f(1, ...) end return f()`, "budget: t.lua:4: instruction limit reached"},
		{"29 bytes", "return '\xff\x00', #'\xff'", "\xff\x00 1"},
		{"30 string.dump", `return string.dump(print)`, "script: t.lua:4: string.dump: not available in replicated code; leave it out"},
		{"28 locals of one function", strings.Repeat("local a ", 300), "bad_argument: t.lua:4:1: too many local variables and parts of an expression in one function, at most 200 at a time"},
		{"28 parts of an expression", "local f return " + strings.Repeat("f(1, 2, 3, ", 60) + "1" + strings.Repeat(")", 60), "bad_argument: t.lua:4:1: too many local variables and parts of an expression in one function, at most 200 at a time"},
		{"28 locals and parts of an expression", strings.Repeat("local a = 7 ", 150) + "return 1" + strings.Repeat(" .. a", 90), "bad_argument: t.lua:4:1: too many local variables and parts of an expression in one function, at most 200 at a time"},
		{"18 modulo", "return 1" + strings.Repeat("%1", 10000), "bad_argument: t.lua:4:309: more than 150 operators in one expression"},
		{"18 long chains", "local a = 7 return a" + strings.Repeat("%a", 149) + ", #(a" + strings.Repeat("..a", 149) + ")", "0 150"},
		{"18 nested modulo", "local a = 7 return " + strings.Repeat("(a%", 90) + "4" + strings.Repeat(")", 90), "NaN"},
		{"17 blocks", strings.Repeat("do ", 10000) + strings.Repeat("end ", 10000), "bad_argument: t.lua:4:295: nested deeper than 100"},
		{"tokens", "local x " + manyConstants(30000), "bad_argument: t.lua:4:124267: more than 50000 tokens in one script"},
		{"constants", "local x " + manyConstants(7_000), ""},
		{"labels", strings.Repeat("::a:: ", 30000), "bad_argument: t.lua:4:601: more than 100 labels and gotos"},
		{"arguments", "print(" + strings.Repeat("1,", 300) + "1)", "bad_argument: t.lua:4:1: too many local variables and parts of an expression in one function, at most 200 at a time"},
		{"big concat table", `local t = {} for i = 1, 60 do t[i] = ("x"):rep(1e6) end return #table.concat(t)`, "budget: t.lua:4: memory limit of a call reached"},
		{"emit", `for i = 1, 1e5 do emit("x", i) end`, "budget: t.lua:4: too many events in one call"},
		{"deep json", `return json.decode(("["):rep(1e5))`, "script: t.lua:4: JSON at byte 100: nested too deep"},
	} {
		t.Run(c.name, func(t *testing.T) {
			checkCostBounded(t, func(r *rig) {
				got := r.deploy("t.lua", scriptWithBody(c.body))
				deployed := got.Code == command.CodeOK
				if deployed {
					got = r.call("t", "run")
				}
				if text := show(got); text != c.want {
					t.Errorf("got %.300s, want %s", text, c.want)
				}
				if got.Code == command.CodeOK {
					return
				}
				twin := newCompilingRig(t)
				if deployed {
					twin.mustDeploy("t.lua", scriptWithBody(c.body))
					twin.call("t", "nothing")
				} else {
					twin.deploy("", "")
				}
				if r.m.Digest() != twin.m.Digest() {
					t.Error("the state has changed")
				}
			})
		})
	}
}

// manyMethods is Lua source to append to a method's body. It ends that method and defines ten more.
// The Go map that holds the methods is then large enough that a lookup has to hash the whole name,
// which is slow for a very long name. In a small map, Go would only compare the name with each key.
const manyMethods = ` end function T.query:a() end function T.query:b() end function T.query:c() end function T.query:d() end function T.query:e() end
function T.query:f() end function T.query:g() end function T.query:h() end function T.query:i() end function T.query:j() `

// manyObjects is Lua source to append to a method's body. It ends that method and defines nine more
// objects, so that looking up an object in the Go map of objects has to hash the whole name.
const manyObjects = ` end object "a" object "b" object "c" object "d" object "e" object "f" object "g" object "h" object "i" function T.query:a() `

// These constants limit the cost of running a hostile script. A call's budget stops such a script
// quickly only if all of the script's work is charged to the budget. Uncharged work shows up only
// as CPU time, so the tests also measure CPU time if the flag -timed is set. They compare it with
// the time that an empty infinite loop takes to exhaust the budget. It is enough for one of several
// attempts to stay within the limit. That limit leaves room for a loop of caught errors, whose work is
// charged, but which spends much of its time unwinding Go's stack.
const (
	hostileStepsMax    = 1_200_000 // steps charged for deploying the script and calling it once
	hostileBytesMax    = 256 << 20
	hostileCPURatioMax = 50 // the script's CPU time divided by that of an empty infinite loop
	hostileAttempts    = 4
)

var timeIsBounded = flag.Bool("timed", false, "bound the processor time of hostile scripts too, as make check does")

// checkCostBounded calls the given function with a new test state machine. It fails the test if the
// function uses more steps, memory or CPU time than the constants above allow.
func checkCostBounded(t *testing.T, run func(r *rig)) {
	t.Helper()
	r := newCompilingRig(t)
	bytes := allocatedBytes(func() { run(r) })
	if steps := r.m.Charged().Steps; steps > hostileStepsMax {
		t.Errorf("%d steps were charged", steps)
	}
	if bytes > hostileBytesMax {
		t.Errorf("%d bytes were allocated", bytes)
	}
	if !*timeIsBounded || t.Failed() {
		return
	}
	// Time the infinite loop again for each attempt, because the speed of a shared host varies.
	for range hostileAttempts {
		loop, r := newCompilingRig(t), newCompilingRig(t)
		loop.mustDeploy("t.lua", scriptWithBody("while true do end"))
		endless, took := measureCPUTime(func() { loop.call("t", "run") }), measureCPUTime(func() { run(r) })
		t.Logf("%.1f times an endless loop: %v", float64(took)/float64(endless), took)
		if took <= hostileCPURatioMax*endless {
			return
		}
	}
	t.Errorf("more than %d times the processor time of an endless loop", hostileCPURatioMax)
}

// measureCPUTime returns the CPU time that the given function takes. It excludes garbage
// collection, whose cost depends on the number of CPUs and on other tests' garbage. The collector's
// work is bounded separately, by hostileBytesMax.
func measureCPUTime(f func()) time.Duration {
	runtime.GC()
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	start := cpuTime()
	f()
	return cpuTime() - start
}

func manyConstants(n int) string {
	var b strings.Builder
	for i := range n {
		b.WriteString("x=")
		for v := i + 1000; v > 0; v /= 10 {
			b.WriteByte(byte('0' + v%10))
		}
		b.WriteByte(' ')
	}
	return b.String()
}

func TestHostileScriptFiles(t *testing.T) {
	for _, c := range []struct{ name, source, want string }{
		{"bytecode", "\x1bLua\x51\x00", "bad_argument: t.lua:1:1: bytecode is not accepted"},
		{"bom", "\ufeffreturn", ""},
		{"shebang", "#!/usr/bin/env syncsh\nlocal X = object 'x'", "x: new, version 1 (t.lua)"},
		{"nul", "return '\x00'", ""},
		{"garbage", "\xff\xfe\x00", "bad_argument: t.lua:1:1: Invalid token near '\ufffd'"},
		{"empty", "", ""},
		{"too large", strings.Repeat(" ", 300<<10), "bad_argument: t.lua:1:1: script of 307200 bytes, at most 262144 are allowed"},
		{"upvalues", manyUpvalues(), "bad_argument: t.lua:151:1: function with more than 60 variables of outer functions"},
		{"endless chunk", "while true do end", "budget: t.lua:1: instruction limit reached"},
		{"long name of a method", `local X = object "x" local k = ("x"):rep(16e6) while true do pcall(function() X[k] = pcall end) pcall(function() X[k] = function() end end) end`, "budget: t.lua:1: instruction limit reached"},
		{"long prototype", `local o = object o("x", ("y"):rep(16e6))`, `bad_argument: t.lua:1:1: object "x": no script defines methods of "` + strings.Repeat("y", 64) + `..."`},
		{"functions of a long text", `local X, t = object "x", {} for i = 1, 15000 do t[i] = function(a) ` + strings.Repeat("a{} ", 5000) + ` end end function X.query:f() return #t end`, "x: new, version 1 (t.lua)"},
		{"documentation of many methods", strings.Repeat("---"+strings.Repeat("a", 100_000)+"\n", 2) + "local X = object 'x' " + manyFunctions(2000), "x: new, version 1 (t.lua)"},
		{"chunk error", "error('x')", "script: t.lua:1: x"},
		{"chunk state", "local X = object 'x' X.y = 1", "script: t.lua:1: x: only methods can be defined here; keep data in self"},
	} {
		checkCostBounded(t, func(r *rig) {
			if got := show(r.deploy("t.lua", c.source)); got != c.want {
				t.Errorf("%s: got %.200s, want %s", c.name, got, c.want)
			}
		})
	}
}

// Calls are limited even if their arguments take far more memory when decoded than on the wire. An
// empty table, for example, is encoded in one byte.
func TestHostileArguments(t *testing.T) {
	effort.Long(t)
	array := func(n int, element ...byte) []byte {
		return append(codec.AppendArrayLen(nil, n), bytes.Repeat(element, n)...)
	}
	for _, c := range []struct {
		name  string
		count int
		args  []byte
		want  string // the expected error, in which %s stands for the method name
	}{
		{"empty arrays", 1, array(800_000, 0x90), "budget: t:%s: arguments: instruction limit reached"},
		{"empty maps", 1, array(800_000, 0x80), "budget: t:%s: arguments: instruction limit reached"},
		{"many of them", 12, bytes.Repeat(array(30_000, 0x90), 12), "budget: t:%s: arguments: instruction limit reached"},
		{"numbers", 1, array(2_000_000, 0x05), "budget: t:%s: arguments: memory limit of a call reached"},
		{"nils", 1, array(2_000_000, 0xc0), "budget: t:%s: arguments: memory limit of a call reached"},
		{"small maps", 1, array(300_000, 0x81, 0x01, 0x90), "budget: t:%s: arguments: instruction limit reached"},
		{"an array that claims more", 1, []byte{0xdd, 0xff, 0xff, 0xff, 0xff}, "bad_argument: t:%s: arguments: msgpack at byte "},
	} {
		list := append(codec.AppendArrayLen(nil, c.count), c.args...)
		// The bounds are for one request, and the call and the query each have a whole budget.
		checkCostBounded(t, func(r *rig) {
			r.mustDeploy("t.lua", "local T = object 't' function T.replicated:run(...) end")
			if got := show(r.apply(command.AppendCall(nil, 0, 0, "t", "run", list))[0]); !strings.HasPrefix(got, fmt.Sprintf(c.want, "run")) {
				t.Errorf("%s in a call: %s", c.name, got)
			}
		})
		checkCostBounded(t, func(r *rig) {
			r.mustDeploy("t.lua", scriptWithBody("")+"\nfunction T.query:ask(...) end")
			if got := show(r.query(command.AppendQuery(nil, "t", "ask", list))); !strings.HasPrefix(got, fmt.Sprintf(c.want, "ask")) {
				t.Errorf("%s in a query: %s", c.name, got)
			}
		})
	}
}

// manyFunctions returns one line of Lua source that defines n empty methods of the object X.
func manyFunctions(n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, "function X:a%d()end ", i)
	}
	return b.String()
}

func manyUpvalues() string {
	var b strings.Builder
	for i := range 150 {
		b.WriteString("local v" + strings.Repeat("x", i+1) + " = 1\n")
	}
	b.WriteString("local function f() return 1")
	for i := range 140 {
		b.WriteString(" + v" + strings.Repeat("x", i+1))
	}
	return b.String() + " end\n"
}
