package luatest

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
)

// difference is a deliberate or known deviation from Lua 5.1. Its description ("what") and its
// reason ("why") form a row of the table of differences in docs/LIBRARY.md.
type difference struct {
	what, why string // an entry without a description only skips lines of Lua's test suite
	where     where
	gives     map[string]string // syncsh's results for the affected expressions in testdata/library.txt
	lines     map[string]string // the lines to skip in each file of Lua's test suite
}

type where int

const (
	everywhere where = iota
	inMethods        // only in replicated calls and queries
	inClients
)

func (w where) String() string {
	return [...]string{"both", "methods", "client code"}[w]
}

func (d difference) appliesTo(place where) bool { return d.where == everywhere || d.where == place }

var differences = []difference{
	{
		what: "`#t` stops at the first nil",
		why:  "Lua 5.1 may stop at any gap",
		gives: map[string]string{
			`#{1, 2, nil, 4}`: `2`,
			`#{nil, 2}`:       `0`,
		},
	},
	{
		what: "`{\"b\", [1] = \"a\"}` has \"a\" at 1: a constructor assigns in source order",
		why:  "in Lua 5.1 it depends on the number of fields",
		gives: map[string]string{
			`({"b", [1] = "a"})[1]`: `"a"`,
		},
	},
	{
		what:  "`next(t, k)` accepts a missing key",
		why:   "entries may be removed during a loop",
		gives: map[string]string{`next({}, "nokey")`: `nil`},
	},
	{
		what: "`table.sort` is stable and accepts any comparator",
		why:  "in Lua 5.1 the result, or an error, depends on the algorithm",
		gives: map[string]string{
			`(function() local t = {} for i = 1, 100 do t[i] = {i} end table.sort(t, function() return false end) return t[50][1] end)()`: `50`,
			`(function() local t = {} for i = 1, 100 do t[i] = i end table.sort(t, function() return true end) return #t end)()`:          `100`,
		},
	},
	{
		what:  "`table.remove` of an empty table returns nil, not nothing",
		why:   "as in Lua 5.2",
		gives: map[string]string{`table.remove({})`: `nil`},
	},
	{
		what: "`goto` and labels",
		why:  "as in Lua 5.2",
		gives: map[string]string{
			`(function() for i = 1, 3 do if i == 2 then goto skip end end ::skip:: return 1 end)()`: `1`,
		},
	},
	{
		what: "-0 prints as `0`, and NaN always as `nan`",
		why:  "in Lua 5.1 the sign depends on the CPU and the C library",
		gives: map[string]string{
			`0 / -1 .. ""`:  `"0"`,
			`tostring(0/0)`: `"nan"`,
			`tostring(-0)`:  `"0"`,
		},
	},
	{
		what: "`+`, `-`, `*` and `/` never return -0, though `-x` can",
		why:  "gopher-lua's VM has a single 0 for their results",
		gives: map[string]string{
			`1 / (0 * -1)`: `inf`,
			`(function(x) return 1 / (x * -1), 1 / (x / -1), 1 / -x end)(0)`: `inf, inf, -inf`,
		},
	},
	{
		what: "`tonumber` rejects `inf`, `nan`, NUL bytes and hexadecimal exponents. With a base, `-ff` is -255",
		why:  "Lua 5.1 leaves it to the C library",
		gives: map[string]string{
			`tonumber("12\0")`:     `nil`,
			`tonumber("infinity")`: `nil`,
			`tonumber("nan")`:      `nil`,
			`tonumber("0x1p4")`:    `nil`,
			`tonumber("-ff", 16)`:  `-255`,
		},
	},
	{
		what: "An integer literal that a 64-bit float can't hold, such as 9007199254740993, is an error",
		why:  "Lua 5.1 rounds silently",
	},
	{
		what: "Out-of-range integer arguments saturate; `%d` rejects them",
		why:  "Lua 5.1 leaves it to the CPU",
		gives: map[string]string{
			`("hello"):sub(2, math.huge)`: `"ello"`,
			`select(2^32 + 1, 1, 2)`:      ``,
			`string.format("%d", 2^70)`:   `error`,
		},
	},
	{
		what:  "`string.byte` returns at most 4,096 bytes",
		why:   "the stack is bounded",
		gives: map[string]string{`#{string.byte(("x"):rep(5000), 1, 5000)}`: `error`},
	},
	{
		what: "NUL is an ordinary byte in patterns and formats",
		why:  "Lua 5.1 treats it as a terminator",
		gives: map[string]string{
			`("a\0b"):match("a\0b")`:       `"a\0b"`,
			`string.format("%s", "a\0b")`:  `"a\0b"`,
			`string.format("%5s", "a\0b")`: `"  a\0b"`,
			`string.format("%c", 0)`:       `"\0"`,
		},
	},
	{
		what: "`%s` in `string.format` accepts any value",
		why:  "as in Lua 5.2",
		gives: map[string]string{
			`string.format("%s", nil)`:  `"nil"`,
			`string.format("%s", true)`: `"true"`,
		},
	},
	{
		what:  "A trailing `%` in a `gsub` replacement is an error",
		why:   "Lua 5.1 reads past the end",
		gives: map[string]string{`string.gsub("abc", "b", "%")`: `error`},
	},
	{
		what:  "`\\ddd` above 255 wraps modulo 256",
		why:   "gopher-lua's parser does",
		gives: map[string]string{`"\300" == "\044"`: `true`},
	},
	{
		what: "`error` and `assert` raise a number unchanged",
		why:  "Lua 5.1 converts it to a string",
		gives: map[string]string{
			`pcall(error, 12)`:               `false, 12`,
			`pcall(function() error(5) end)`: `false, 5`,
			`pcall(assert, false, 5)`:        `false, 5`,
		},
	},
	{
		what:  "A failed `assert` without a message names its line",
		why:   "Lua 5.1 does not say where",
		gives: map[string]string{`pcall(assert, nil)`: `false, "p.lua:14: assertion failed!"`},
	},
	{
		what:  "`__tostring` must return a string",
		why:   "Lua 5.1 allows any value",
		gives: map[string]string{`tostring(setmetatable({}, {__tostring = function() return 1 end}))`: `error`},
		lines: map[string]string{"_lua5.1-tests/events.lua": "22"},
	},
	{
		what: "`string.gfind`, `table.foreach`, `table.foreachi`, `table.setn` and `gcinfo` are not supported",
		why:  "deprecated in Lua 5.1",
		gives: map[string]string{
			`string.gfind == string.gmatch`:                               `false`,
			`type(table.foreach), type(table.foreachi), type(table.setn)`: `"nil", "nil", "nil"`,
		},
		lines: map[string]string{
			"_lua5.1-tests/pm.lua":      "235",
			"_lua5.1-tests/nextvar.lua": "174-178 180-183 185-188 252 254", // line 254 can't run without line 252
		},
	},
	{
		why: "the tests' own variable T, for a Lua built for tests, is not there, nor are other files of theirs",
		lines: map[string]string{
			"_lua5.1-tests/closure.lua":  "368-399",
			"_lua5.1-tests/literals.lua": "171-172",
			"_lua5.1-tests/math.lua":     "164-165",
			"_lua5.1-tests/nextvar.lua":  "15-134",
		},
	},
	{
		what:  "Iteration order is fixed; fields may be added during a loop",
		why:   "determinism",
		where: inMethods,
		gives: map[string]string{
			`(function() local s = "" for k in pairs({z = 1, b = 1, [2.5] = 1, [true] = 1, a = 1}) do s = s .. tostring(k) .. " " end return s == "true 2.5 a b z " end)()`: `true`,
		},
	},
	{
		what:  "Globals can't be assigned, and unknown names are errors",
		why:   "only `self` is replicated",
		where: inMethods,
		gives: map[string]string{`(function() count = 1 return count end)()`: `error`},
	},
	{
		// The line ranges of this entry cover the lines of Lua's test suite that call a missing
		// function, and also the lines that use the results of those calls.
		what: "There is no `os`, `io`, `debug`, `package`, `module`, `load`, `loadstring`, `loadfile`, `dofile`, `coroutine`, " +
			"`collectgarbage`, `getfenv`, `setfenv`, `newproxy`, `_G`, `_VERSION`, `arg`, `string.dump`, `math.randomseed`, and no bytecode",
		why:   "they reach outside the state or are unbounded",
		where: inMethods,
		gives: map[string]string{
			`type(os), type(io), type(debug), type(package), type(require), type(module)`:                                      nils(6),
			`type(load), type(loadstring), type(loadfile), type(dofile), type(coroutine), type(collectgarbage)`:                nils(6),
			`type(getfenv), type(setfenv), type(newproxy), type(_G), type(_VERSION), type(string.dump), type(math.randomseed)`: nils(7),
			`(function(...) return type(arg) end)(1)`:                                                                          nils(1),
		},
		lines: map[string]string{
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
		what:  "Only tables have metatables",
		why:   "others would be state outside `self`",
		where: inMethods,
		gives: map[string]string{
			`getmetatable("")`:                   `nil`,
			`getmetatable("").__index == string`: `error`,
		},
		lines: map[string]string{"_lua5.1-tests/events.lua": "332-333 335-337 340-341 343-345 348-349 351-354 357"},
	},
	{
		what:  "`tostring` shows no addresses: `table`, `function`",
		why:   "they differ between nodes",
		where: inMethods,
		gives: map[string]string{`tostring({}):sub(1, 6)`: `"table"`},
		lines: map[string]string{"_lua5.1-tests/strings.lua": "93-94"},
	},
	{
		what:  "`table.insert` rejects positions beyond the end",
		why:   "as in Lua 5.2",
		gives: map[string]string{`table.insert({1}, 5, 2)`: `error`},
		lines: map[string]string{"_glua-tests/table.lua": "6-7"},
	},
	{
		what:  "`coroutine.running()` is never nil",
		why:   "client code runs in a coroutine, so a waiting call doesn't block others",
		where: inClients,
		lines: map[string]string{"_lua5.1-tests/closure.lua": "161"},
	},
	{
		what:  "An error in an `xpcall` handler is returned unchanged",
		why:   "it says more than \"error in error handling\"",
		where: inClients,
		gives: map[string]string{`xpcall(function() error("x") end, function() error("y") end)`: `false, "p.lua:14: y"`},
	},
}

// nils returns a list of n "nil" strings. That is the expected output of calling Lua's type
// function on n undefined names.
func nils(n int) string { return strings.TrimSuffix(strings.Repeat(`"nil", `, n), ", ") }

const (
	page      = "../../../docs/LIBRARY.md"
	tableHead = "| different from Lua 5.1 | why | in |\n|---|---|---|\n"
)

var updatePage = flag.Bool("update-page", false, "write the table of docs/LIBRARY.md")

// TestDifferencesAreDocumented checks that the table of differences from Lua in docs/LIBRARY.md
// matches the list in this file.
func TestDifferencesAreDocumented(t *testing.T) {
	b, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, found := strings.Cut(string(b), tableHead)
	got, after, ended := strings.Cut(rest, "\n\n")
	if !found || !ended {
		t.Fatalf("%s has no table of differences", page)
	}
	var rows []string
	for _, d := range differences {
		if d.what != "" {
			rows = append(rows, fmt.Sprintf("| %s | %s | %s |", d.what, d.why, d.where))
		}
	}
	want := strings.Join(rows, "\n")
	if *updatePage {
		if err := os.WriteFile(page, []byte(before+tableHead+want+"\n\n"+after), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if got != want {
		t.Errorf("%s has\n%s\n\nthe list says\n%s\n\nwrite it with -update-page", page, got, want)
	}
}
