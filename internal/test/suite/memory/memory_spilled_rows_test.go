//go:build linux

package memory

import (
	"fmt"
	"strings"
)

// A spilledShape is a table that fills a raised quota, and the calls that try to kill its nodes. Those are Lua, in
// which t is the table and n the number of rows to work on. A read fails an assertion if it sees a wrong value.
type spilledShape struct {
	key, value string // of row i
	batch      int    // the rows that one call adds
	pinned     bool   // the rows can't become cold, so the raised quota must hold no more than the default
	reads      []string
	writes     []string
}

const (
	text1KB = `("%08d"):format(i):rep(125)`
	text2KB = `("%08d"):format(i):rep(250)`
)

// Each read of a cold string makes a copy. A script can keep it in ways that cost nothing while the string is in memory.
var spilledTexts = &spilledShape{
	key: `i`, value: text2KB, batch: 1000,
	reads: []string{
		`local f for _, text in pairs(t) do assert(#text == 2000) local g = f f = function() return g, text end end`,
		`local l = {} for i = 1, n, 25 do local it = table.range(t, {from = i}) it() it() l[#l + 1] = it end`,
		`assert(#table.concat(t) == 2000 * n)`,
		`assert(#json.encode(t) > 2000 * n)`,
		`assert(copy(t)[n] == value(n))`,
		`assert(select(7000, unpack(t, 1, 7000)) == value(7000))`,
		`return t`,
	},
	writes: []string{
		`table.sort(t) error("intended")`,
		`for i = 1, n do t[i] = 1 end error("intended")`,
		`for i = 1, n do t[i] = t[i]:sub(1) end`,
	},
}

var spilledLongKeys = &spilledShape{
	key: text2KB, value: `i`, batch: 1000, pinned: true,
	reads: []string{
		`local l = {} for i = 1, n do l[i] = table.range(t, {offset = i}) end`,
		`local l = {} for i = 1, n do local it = table.range(t, {from = ("%08d"):format(i)}) assert(it() == key(i)) l[i] = it end`,
		`local l = {} for k in pairs(t) do assert(#k == 2000) l[#l + 1] = k:sub(1, 8) end`,
		`local function deep(d, k, ...) if d == 0 then return 0 end return 1 + deep(d - 1, next(t, k), k, ...) end deep(190, next(t))`,
		`for k in pairs(copy(t)) do assert(#k == 2000) end`,
		`assert(table.equal(t, t) and #json.encode(t) > 2000 * n)`,
	},
}

var spilledRecords = &spilledShape{
	key: `i`, value: `{id = i, text = ` + text1KB + `}`, batch: 2000,
	reads: []string{
		`local l = {} for i, r in ipairs(t) do assert(r.id == i) l[i] = r end`,
		`local l = {} for _, r in pairs(t) do l[r] = true end`,
		`local l = {} for i, r in ipairs(t) do l[i] = r.text assert(#l[i] == 1000) end`,
	},
	writes: []string{
		`table.remove(t, 1) error("intended")`,
		`table.insert(t, 1, 1) error("intended")`,
		`for i = 1, n do t[i] = nil end error("intended")`,
		`for i = 1, n, 29 do t["x" .. i] = 1 end error("intended")`,
		`for i = 1, n, 23 do t[i].id = 0 t[i].id = i end`,
	},
}

var spilledSmallRecords = &spilledShape{
	key: namedKey, value: `{n = i}`, batch: 10_000,
	reads: []string{`local l = {} for _, r in pairs(t) do l[#l + 1] = r end`},
	writes: []string{
		`for i = 1, n, 29 do t[key(i) .. "x"] = 1 end error("intended")`,
		`for i = 1, n do local k = key(i) data.other[k] = t[k] t[k] = nil end`,
	},
}

// Descending keys leave a tree's leaves half empty.
var spilledTinyEntries = &spilledShape{
	key: `-i`, value: `true`, batch: 20_000,
	writes: []string{
		`for i = 1, n, 7 do t[-i] = 0.5 end`,
		`for i = 1, n, 13 do t[-i] = nil end`,
		`for i = 1, n do t[-i] = {i} end`,
		`local l = {} for i = 1, 14 do l[i] = ("x"):rep(1000000) end for i = 1, n do t[-i] = nil end`,
	},
}

// The long values are in the entries that a tree keeps in its inner nodes.
var spilledInnerValues = &spilledShape{
	key: `-i`, value: `i % 16 ~= 0 or ` + text2KB, batch: 10_000,
	writes: []string{
		`for i = 1, n, 2 do t[-i] = 0.5 end`,
		`for i = 1, n, 2 do t[-i] = nil end`,
	},
}

// functions defines key and value, for a script or a chunk.
func (s *spilledShape) functions() string {
	return fmt.Sprintf("local function key(i) return %s end\nlocal function value(i) return %s end\n", s.key, s.value)
}

// chunk returns the source for exec of a read or a write. Its argument is n.
func (s *spilledShape) chunk(work string) string {
	return s.functions() + "local t, n = data.rows, ... " + work
}

// script returns the object "data", which has a query for each read.
func (s *spilledShape) script(options string) string {
	var b strings.Builder
	b.WriteString(s.functions())
	fmt.Fprintf(&b, `local D = object("data", {%s})
function D:init() self.rows, self.other = {}, {} end
function D.replicated:set(from, to, step) for i = from, to, step do self.rows[key(i)] = value(i) end end
function D.replicated:delete(from, to) for i = from, to do self.rows[key(i)] = nil end end
function D.query:check(n) for i = 1, n, 499 do assert(table.equal({self.rows[key(i)]}, {value(i)}), i) end end
`, options)
	for i, read := range s.reads {
		fmt.Fprintf(&b, "function D.query:read%d(n) local t = self.rows %s end\n", i, read)
	}
	return b.String()
}
