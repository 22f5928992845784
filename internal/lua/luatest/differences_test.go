package luatest

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
)

// difference describes one way in which syncsh's Lua is known to behave differently from Lua 5.1.
// The tests that compare syncsh with Lua 5.1 use it to adjust what they expect. Its description
// and reason also form one row of its scope's table in docs/reference/LIBRARY.md.
type difference struct {
	description, reason string // if description is empty, the difference is left out of the docs
	scope               scope
	wantResults         map[string]string // maps an expression in testdata/library.txt to its result in syncsh
	skipLines           map[string]string // maps a file of Lua's test suite to the line ranges to skip, as in "3 7-9"
}

type scope int

const (
	everywhere scope = iota
	inMethods        // only in replicated calls and queries
	inClientCode
)

func (w scope) String() string {
	return [...]string{"everywhere", "in methods", "in client code"}[w]
}

func (d difference) appliesTo(target scope) bool { return d.scope == everywhere || d.scope == target }

var differences = []difference{
	{
		description: "`#t` stops at the first nil, although client code may miss one after index 64",
		reason:      "Lua 5.1 may stop at any gap",
		wantResults: map[string]string{
			`#{1, 2, nil, 4}`: `2`,
			`#{nil, 2}`:       `0`,
		},
	},
	{
		description: "`{\"b\", [1] = \"a\"}` has \"a\" at 1: a constructor assigns in source order",
		reason:      "in Lua 5.1 it depends on the number of fields",
		wantResults: map[string]string{
			`({"b", [1] = "a"})[1]`: `"a"`,
		},
	},
	{
		description: "`next(t, k)` accepts a missing key",
		reason:      "entries may be removed during a loop",
		wantResults: map[string]string{`next({}, "nokey")`: `nil`},
	},
	{
		description: "`table.sort` is stable and accepts any comparator",
		reason:      "in Lua 5.1 the result, or an error, depends on the algorithm",
		wantResults: map[string]string{
			`(function() local t = {} for i = 1, 100 do t[i] = {i} end table.sort(t, function() return false end) return t[50][1] end)()`: `50`,
			`(function() local t = {} for i = 1, 100 do t[i] = i end table.sort(t, function() return true end) return #t end)()`:          `100`,
		},
	},
	{
		description: "`table.remove` of an empty table returns nil, not nothing",
		reason:      "as in Lua 5.2",
		wantResults: map[string]string{`table.remove({})`: `nil`},
	},
	{
		description: "`goto` and labels",
		reason:      "as in Lua 5.2",
		wantResults: map[string]string{
			`(function() for i = 1, 3 do if i == 2 then goto skip end end ::skip:: return 1 end)()`: `1`,
		},
	},
	{
		description: "An integer up to 2^53 becomes a string with all its digits",
		reason:      "Lua 5.1 keeps 14, so two ids could make one key",
		wantResults: map[string]string{
			`tostring(1e14)`:                      `"100000000000000"`,
			`tostring(123456789012345)`:           `"123456789012345"`,
			`tostring(1e15)`:                      `"1000000000000000"`,
			`tostring(2^53)`:                      `"9007199254740992"`,
			`tostring(-2^53)`:                     `"-9007199254740992"`,
			`tostring(999999999999999)`:           `"999999999999999"`,
			`1e15 .. ""`:                          `"1000000000000000"`,
			`2^53 .. "|" .. 1/3`:                  `"9007199254740992|0.33333333333333"`,
			`100000000000000 .. ""`:               `"100000000000000"`,
			`1e14 .. ""`:                          `"100000000000000"`,
			`table.concat({1.5, "a", 1e15}, " ")`: `"1.5 a 1000000000000000"`,
		},
	},
	{
		description: "-0 prints as `0`, and NaN always as `nan`",
		reason:      "in Lua 5.1 the sign depends on the CPU and the C library",
		wantResults: map[string]string{
			`0 / -1 .. ""`:  `"0"`,
			`tostring(0/0)`: `"nan"`,
			`tostring(-0)`:  `"0"`,
		},
	},
	{
		description: "`+`, `-`, `*` and `/` never return -0, though `-x` can",
		reason:      "gopher-lua's VM has a single 0 for their results",
		wantResults: map[string]string{
			`1 / (0 * -1)`: `inf`,
			`(function(x) return 1 / (x * -1), 1 / (x / -1), 1 / -x end)(0)`: `inf, inf, -inf`,
		},
	},
	{
		description: "`tonumber` rejects `inf`, `nan`, NUL bytes and hexadecimal exponents. With a base, `-ff` is -255",
		reason:      "Lua 5.1 leaves it to the C library",
		wantResults: map[string]string{
			`tonumber("12\0")`:     `nil`,
			`tonumber("infinity")`: `nil`,
			`tonumber("nan")`:      `nil`,
			`tonumber("0x1p4")`:    `nil`,
			`tonumber("-ff", 16)`:  `-255`,
		},
	},
	{
		description: "An integer literal that a 64-bit float can't hold, such as 9007199254740993, is an error",
		reason:      "Lua 5.1 rounds silently",
	},
	{
		description: "Out-of-range integer arguments saturate; `%d` rejects them",
		reason:      "Lua 5.1 leaves it to the CPU",
		wantResults: map[string]string{
			`("hello"):sub(2, math.huge)`: `"ello"`,
			`select(2^32 + 1, 1, 2)`:      ``,
			`string.format("%d", 2^70)`:   `error`,
		},
	},
	{
		description: "`string.byte` returns at most 4,096 bytes",
		reason:      "the stack is bounded",
		wantResults: map[string]string{`#{string.byte(("x"):rep(5000), 1, 5000)}`: `error`},
	},
	{
		description: "NUL is an ordinary byte in patterns and formats",
		reason:      "Lua 5.1 treats it as a terminator",
		wantResults: map[string]string{
			`("a\0b"):match("a\0b")`:       `"a\0b"`,
			`string.format("%s", "a\0b")`:  `"a\0b"`,
			`string.format("%5s", "a\0b")`: `"  a\0b"`,
			`string.format("%c", 0)`:       `"\0"`,
		},
	},
	{
		description: "`%s` in `string.format` accepts any value",
		reason:      "as in Lua 5.2",
		wantResults: map[string]string{
			`string.format("%s", nil)`:  `"nil"`,
			`string.format("%s", true)`: `"true"`,
		},
	},
	{
		description: "A trailing `%` in a `gsub` replacement is an error",
		reason:      "Lua 5.1 reads past the end",
		wantResults: map[string]string{`string.gsub("abc", "b", "%")`: `error`},
	},
	{
		description: "`\\ddd` above 255 wraps modulo 256",
		reason:      "gopher-lua's parser does",
		wantResults: map[string]string{`"\300" == "\044"`: `true`},
	},
	{
		description: "`error` and `assert` raise a number unchanged",
		reason:      "Lua 5.1 converts it to a string",
		wantResults: map[string]string{
			`pcall(error, 12)`:               `false, 12`,
			`pcall(function() error(5) end)`: `false, 5`,
			`pcall(assert, false, 5)`:        `false, 5`,
		},
	},
	{
		description: "A failed `assert` without a message names its line",
		reason:      "Lua 5.1 does not say where",
		wantResults: map[string]string{`pcall(assert, nil)`: `false, "p.lua:14: assertion failed!"`},
	},
	{
		description: "`__tostring` must return a string",
		reason:      "Lua 5.1 allows any value",
		wantResults: map[string]string{`tostring(setmetatable({}, {__tostring = function() return 1 end}))`: `error`},
		skipLines:   map[string]string{"_lua5.1-tests/events.lua": "22"},
	},
	{
		description: "`string.gfind`, `table.foreach`, `table.foreachi`, `table.setn` and `gcinfo` are not supported",
		reason:      "deprecated in Lua 5.1",
		wantResults: map[string]string{
			`string.gfind == string.gmatch`:                               `false`,
			`type(table.foreach), type(table.foreachi), type(table.setn)`: `"nil", "nil", "nil"`,
		},
		skipLines: map[string]string{
			"_lua5.1-tests/pm.lua":      "235",
			"_lua5.1-tests/nextvar.lua": "174-178 180-183 185-188 252 254", // line 254 can't run without line 252
		},
	},
	{
		reason: "the tests' own variable T, for a Lua built for tests, is not there, nor are other files of theirs",
		skipLines: map[string]string{
			"_lua5.1-tests/closure.lua":  "368-399",
			"_lua5.1-tests/literals.lua": "171-172",
			"_lua5.1-tests/math.lua":     "164-165",
			"_lua5.1-tests/nextvar.lua":  "15-134",
		},
	},
	{
		description: "Iteration order is fixed; fields may be added during a loop",
		reason:      "determinism",
		scope:       inMethods,
		wantResults: map[string]string{
			`(function() local s = "" for k in pairs({z = 1, b = 1, [2.5] = 1, [true] = 1, a = 1}) do s = s .. tostring(k) .. " " end return s == "true 2.5 a b z " end)()`: `true`,
		},
	},
	{
		description: "A deployed module gets no `...`: write `require(\"tax.core\")`, not `require(... .. \".core\")`",
		reason:      "a deploy finds modules by their literal names",
		scope:       inMethods,
	},
	{
		description: "Globals can't be assigned, and `check` reports unknown names",
		reason:      "only `self` is replicated",
		scope:       inMethods,
		wantResults: map[string]string{`(function() count = 1 return count end)()`: `error`},
	},
	{
		// This entry's skipLines lists the lines of Lua's test suite that call one of these missing
		// functions, and also the lines that use the results of those calls.
		description: "There is no `os`, `io`, `debug`, `package`, `module`, `load`, `loadstring`, `loadfile`, `dofile`, `coroutine`, " +
			"`collectgarbage`, `getfenv`, `setfenv`, `newproxy`, `_G`, `_VERSION`, `arg`, `string.dump`, `math.randomseed`, and no bytecode",
		reason: "they reach outside the state or are unbounded",
		scope:  inMethods,
		wantResults: map[string]string{
			`type(os), type(io), type(debug), type(package), type(require), type(module)`:                                      nils(6),
			`type(load), type(loadstring), type(loadfile), type(dofile), type(coroutine), type(collectgarbage)`:                nils(6),
			`type(getfenv), type(setfenv), type(newproxy), type(_G), type(_VERSION), type(string.dump), type(math.randomseed)`: nils(7),
			`(function(...) return type(arg) end)(1)`:                                                                          nils(1),
		},
		skipLines: map[string]string{
			"_glua-tests/goto.lua":         "2-3 62",
			"_lua5.1-tests/calls.lua":      "69 73-76 80-82 88 233 239-241 267-268",
			"_lua5.1-tests/closure.lua":    "161-425",
			"_lua5.1-tests/constructs.lua": "153-154 165-176 189 234-235",
			"_lua5.1-tests/events.lua":     "5-7 10 14 47 147 293-294 298-299",
			"_lua5.1-tests/literals.lua":   "3-6 28-29 92-93 117-118 147-152 155-173",
			"_lua5.1-tests/locals.lua":     "24 57-65 67-69 74 77-83 92-101 109-123",
			"_lua5.1-tests/math.lua":       "124-126 128 131 134-144 176",
			"_lua5.1-tests/nextvar.lua":    "154 162-164 169 189-193 196 198-199 218 224 228 230 235-236 238-241 244 301 374",
			"_lua5.1-tests/pm.lua":         "152-154 161-167",
			"_lua5.1-tests/sort.lua":       "7 18 25 27 30 32 40-43 50 52",
			"_lua5.1-tests/strings.lua":    "147",
			"_lua5.1-tests/vararg.lua":     "3-21 23-49 82 97-114",
		},
	},
	{
		description: "Only tables have metatables",
		reason:      "others would be state outside `self`",
		scope:       inMethods,
		wantResults: map[string]string{
			`getmetatable("")`:                   `nil`,
			`getmetatable("").__index == string`: `error`,
		},
		skipLines: map[string]string{"_lua5.1-tests/events.lua": "332-333 335-337 340-341 343-345 348-349 351-354 357"},
	},
	{
		description: "`tostring` shows no addresses: `table`, `function`",
		reason:      "they differ between nodes",
		scope:       inMethods,
		wantResults: map[string]string{`tostring({}):sub(1, 6)`: `"table"`},
		skipLines:   map[string]string{"_lua5.1-tests/strings.lua": "93-94"},
	},
	{
		description: "`table.insert` rejects positions beyond the end",
		reason:      "as in Lua 5.2",
		wantResults: map[string]string{`table.insert({1}, 5, 2)`: `error`},
		skipLines:   map[string]string{"_glua-tests/table.lua": "6-7"},
	},
	{
		description: "`coroutine.running()` is never nil",
		reason:      "client code runs in a coroutine, so a waiting call doesn't block others",
		scope:       inClientCode,
		skipLines:   map[string]string{"_lua5.1-tests/closure.lua": "161"},
	},
	{
		description: "An error in an `xpcall` handler is returned unchanged",
		reason:      "it says more than \"error in error handling\"",
		scope:       inClientCode,
		wantResults: map[string]string{`xpcall(function() error("x") end, function() error("y") end)`: `false, "p.lua:14: y"`},
	},
	{
		description: "`os.time` takes a missing or invalid year, month or day for -1, and ignores `isdst`",
		reason:      "gopher-lua accepts such dates",
		scope:       inClientCode,
	},
	{
		description: "`os.getenv` returns nil for an empty variable, and `os.execute` returns 1 for any failure",
		reason:      "as in gopher-lua",
		scope:       inClientCode,
	},
	{
		description: "Reading a line removes a final `\\r\\n` as well as `\\n`, and a new file is readable only by its owner",
		reason:      "as in gopher-lua",
		scope:       inClientCode,
	},
	{
		description: "`collectgarbage` ignores its arguments and returns nothing, and `__mode` and `__gc` have no effect",
		reason:      "Go manages the memory",
		scope:       inClientCode,
	},
	{
		description: "`os.clock` measures elapsed time, not CPU time, `os.setlocale` always returns false, and `os.tmpname` leaves no file",
		reason:      "as in gopher-lua",
		scope:       inClientCode,
	},
	{
		description: "`getfenv` returns the globals for nil or an invalid level, and `setmetatable` on a number or a string changes the whole type",
		reason:      "as in gopher-lua",
		scope:       inClientCode,
	},
	{
		description: "`require` prefers what a module has put in `package.loaded` to what it returns",
		reason:      "as in gopher-lua",
		scope:       inClientCode,
	},
	{
		description: "`debug.traceback` always returns a string, which starts with the message",
		reason:      "Lua 5.1 returns a table unchanged, without a traceback",
		scope:       inClientCode,
	},
	{
		description: "`debug.getinfo` has no `short_src`, and its `source` and `what` differ. `debug.getmetatable` respects `__metatable`",
		reason:      "as in gopher-lua",
		scope:       inClientCode,
	},
}

// nils returns "nil", in quotes, n times, separated by commas. That is the expected output of
// calling Lua's type function on n undefined names.
func nils(n int) string { return strings.TrimSuffix(strings.Repeat(`"nil", `, n), ", ") }

const libraryDoc = "../../../docs/reference/LIBRARY.md"

var updatePage = flag.Bool("update-page", false, "write the tables of docs/reference/LIBRARY.md")

// TestDifferencesAreDocumented checks that the tables of differences from Lua in docs/reference/LIBRARY.md
// match the list in this file.
func TestDifferencesAreDocumented(t *testing.T) {
	for _, s := range []scope{everywhere, inMethods, inClientCode} {
		checkTable(t, s)
	}
}

// checkTable compares the table of one scope with the list or, with -update-page, writes it.
func checkTable(t *testing.T, s scope) {
	t.Helper()
	tableHead := fmt.Sprintf("| %s | why |\n|---|---|\n", s)
	b, err := os.ReadFile(libraryDoc)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, found := strings.Cut(string(b), tableHead)
	got, after, ended := strings.Cut(rest, "\n\n")
	if !found || !ended {
		t.Fatalf("%s has no table of the differences %s", libraryDoc, s)
	}
	var rows []string
	for _, d := range differences {
		if d.description != "" && d.scope == s {
			rows = append(rows, fmt.Sprintf("| %s | %s |", d.description, d.reason))
		}
	}
	want := strings.Join(rows, "\n")
	if *updatePage {
		if err := os.WriteFile(libraryDoc, []byte(before+tableHead+want+"\n\n"+after), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if got != want {
		t.Errorf("%s has\n%s\n\nthe list says\n%s\n\nwrite it with -update-page", libraryDoc, got, want)
	}
}
