package luafsm

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

// variedRowsScript has rows of every representation under keys of every kind, and rows whose forms depend on a tag.
const variedRowsScript = `
---@alias Cell {kind: "list", items: string[], a: integer}|{kind: "map", items: table<integer, string>, a: integer}

---@class Varied
---@field rows any
---@field cells table<string, Cell>
---@field maps table<integer, table<string, integer[]>>
local V = object("varied", {schema = "Varied"})
local function row(i)
  local r = {}
  for _, name in ipairs{"a", "b", "c", "items", "own" .. i, "", 7, 0.5, true} do
    if random(3) == 1 then r[name] = ({i, "text" .. i, false, {}, {a = 1, b = {i}}, ("x"):rep(70)})[random(6)] end
  end
  for j = 1, i % 50 == 0 and 40 or i % 333 == 0 and 200 or 0 do r["f" .. j] = j end
  return ({r, r, r, r, {a = i, b = "b", c = {i}}, {a = i, b = "b", c = {i}}, {i, a = 1}, {}, i})[random(9)]
end
function V:init()
  self.rows, self.cells, self.maps = {[true] = row(1), [false] = row(2), [-1] = row(3), [1.5] = row(4)}, {}, {}
  for i = 1, 40 do
    self.cells["l" .. i] = {kind = "list", items = {}, a = i}
    self.cells["m" .. i] = {kind = "map", items = {"x"}, a = i}
    self.maps[i] = {a = {}, b = i % 2 == 0 and {} or nil}
  end
end
function V.replicated:add(from, to)
  for i = from, to do self.rows[i <= 100 and i or i % 4 == 0 and i or "k" .. i] = row(i) end
end`

// pagedEntries returns the entries of all the pages that begin with q.
func (r *rig) pagedEntries(q command.PageQuery) (entries []command.Entry) {
	r.t.Helper()
	for {
		res := r.query(command.AppendPageQuery(nil, q))
		page, err := command.DecodePage(bytes.Clone(res.Values))
		if err != nil {
			r.t.Fatal(show(res), err)
		}
		entries = append(entries, page.Entries...)
		if !page.More {
			return entries
		}
		q.Key = entries[len(entries)-1].Key
		q.Keys = q.Keys[min(len(page.Entries), len(q.Keys)):]
	}
}

// entriesOf returns the entries of an encoded map.
func entriesOf(table []byte) (entries []command.Entry) {
	r := codec.NewReader(table)
	for range r.MapLen() {
		entries = append(entries, command.Entry{Key: r.Raw(), Value: r.Raw()})
	}
	return entries
}

// missingFields returns how many fields a row lacks, or -1 unless it is the whole row without some of the named fields.
func missingFields(row, whole []byte, names []string) (missing int) {
	if bytes.Equal(row, whole) {
		return 0
	}
	if r := codec.NewReader(row); r.Peek() != codec.KindMap {
		return -1
	}
	left := entriesOf(row)
	for _, field := range entriesOf(whole) {
		switch {
		case len(left) > 0 && sameEntry(left[0], field):
			left = left[1:]
		case slices.ContainsFunc(names, func(name string) bool { return bytes.Equal(codec.AppendString(nil, name), field.Key) }):
			missing++
		default:
			return -1
		}
	}
	if len(left) > 0 {
		return -1
	}
	return missing
}

func sameEntry(a, b command.Entry) bool {
	return bytes.Equal(a.Key, b.Key) && bytes.Equal(a.Value, b.Value)
}

// Pages have the entries of the whole table, in its order and its forms, whichever fields and keys they are asked for.
func TestPagesOmitOnlyTheNamedFields(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("varied.lua", variedRowsScript)
	for from := 1; from < 1200; from += 200 {
		if res := r.call("varied", "add", from, from+199); res.Code != command.CodeOK {
			t.Fatal(show(res))
		}
	}
	random := rand.New(rand.NewPCG(1, 2))
	for _, packs := range []bool{false, true} {
		if packs {
			for r.m.store.PackAhead(0) {
			}
			if !r.isPacked() {
				t.Fatal("the state is not packed")
			}
			r.mustApply(command.AppendCreate(nil, 0, 0, "other", "varied")) // makes a new version
		}
		for _, table := range []string{"rows", "cells", "maps"} {
			path := command.Path{codec.AppendString(nil, table)}
			values := codec.NewReader(bytes.Clone(r.query(command.AppendGet(nil, "varied", path.Append(nil))).Values))
			values.Array(1)
			whole := entriesOf(values.Raw())
			omitted := 0
			for range 12 {
				q := command.PageQuery{Object: "varied", Path: path, Entries: 1 + random.IntN(100), Bytes: 4000 + random.IntN(9000)}
				for _, name := range []string{"a", "b", "c", "items", "kind", "", "f3", "7"} {
					if random.IntN(2) == 0 {
						q.Omit = append(q.Omit, name)
					}
				}
				want := whole
				if random.IntN(3) == 0 {
					want = nil
					for range 50 {
						want = append(want, whole[random.IntN(len(whole))])
						q.Keys = append(q.Keys, want[len(want)-1].Key)
					}
					q.Keys = append(q.Keys, codec.AppendString(nil, "absent"))
				}
				got := r.pagedEntries(q)
				if len(got) != len(want) {
					t.Fatalf("packed %v, %+v: got %d entries, want %d", packs, q, len(got), len(want))
				}
				for i, e := range got {
					missing := missingFields(e.Value, want[i].Value, q.Omit)
					if missing < 0 || !bytes.Equal(e.Key, want[i].Key) {
						t.Fatalf("packed %v, %s without %q: got %s = %s, want %s = %s", packs, table, q.Omit,
							exactJSON(t, e.Key), exactJSON(t, e.Value), exactJSON(t, want[i].Key), exactJSON(t, want[i].Value))
					}
					omitted += missing
				}
			}
			if omitted == 0 {
				t.Errorf("packed %v: no field of %s was omitted", packs, table)
			}
		}
	}
}

func TestPageRefusesBadFieldsAndKeys(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("varied.lua", variedRowsScript)
	one := codec.AppendInt(nil, 1)
	for want, q := range map[string]command.PageQuery{
		fmt.Sprint("more than ", command.OmitMax):   {Omit: make([]string, command.OmitMax+1)},
		fmt.Sprint("more than ", command.KeysMax):   {Keys: slices.Repeat([][]byte{one}, command.KeysMax+1)},
		fmt.Sprint("more than ", command.RangesMax): {Filter: command.PageFilter{Ranges: make([]command.FieldRange, command.RangesMax+1)}},
		"at most 100": {Omit: []string{strings.Repeat("x", command.OmitBytesMax+1)}},
		"too deep":    {Keys: [][]byte{codec.AppendArrayLen(codec.AppendArrayLen(nil, 1), 0)}},
	} {
		q.Object = "varied"
		if res := r.query(command.AppendPageQuery(nil, q)); res.Code != command.CodeBadArgument || !strings.Contains(res.Message, want) {
			t.Errorf("got %s, want an error with %q", show(res), want)
		}
	}
}

// A filter leaves out exactly the records that it describes, except for one that ends a page.
func TestPagesPassOverOnlyTheDescribedRecords(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("varied.lua", variedRowsScript+`
function V.replicated:fill(from) for i = from, from + 2999 do self.rows["z" .. i] = {a = -1} end end
function V.replicated:bounds() self.rows.least, self.rows.most = {a = 300}, {a = 700} end`)
	for from := 1; from < 1200; from += 200 {
		r.call("varied", "add", from, from+199)
	}
	r.call("varied", "bounds")
	const filled = 9000
	for from := 0; from < filled; from += 3000 {
		r.call("varied", "fill", from)
	}
	known := []string{"a", "b", "c", "items"}
	for i := range 40 {
		known = append(known, fmt.Sprint("f", i+1))
	}
	isDescribed := func(e command.Entry) bool {
		if row := codec.NewReader(e.Value); row.Peek() != codec.KindMap || row.MapLen() == 0 {
			return false
		}
		outside := true
		for _, field := range entriesOf(e.Value) {
			key, value := codec.NewReader(field.Key), codec.NewReader(field.Value)
			if key.Peek() != codec.KindString {
				return false
			}
			name := key.String()
			if !slices.Contains(known, name) {
				return false
			}
			if name == "a" && value.Peek() != codec.KindInt {
				return false
			} else if name == "a" {
				n := value.Int()
				outside = n < 300 || n > 700
			}
		}
		return outside
	}
	for _, packs := range []bool{false, true} {
		if packs {
			for r.m.store.PackAhead(0) {
			}
			r.mustApply(command.AppendCreate(nil, 0, 0, "other", "varied")) // makes a new version
		}
		q := command.PageQuery{Object: "varied", Path: command.Path{codec.AppendString(nil, "rows")}, Entries: command.AllEntries, Bytes: 1 << 20}
		whole := r.pagedEntries(q)
		want := slices.DeleteFunc(slices.Clone(whole), isDescribed)
		q.Filter = command.PageFilter{Ranges: []command.FieldRange{{Field: "a", Least: 300, Most: 700}}, Known: known}
		got := r.pagedEntries(q)
		if len(whole)-len(want) <= filled || len(got) != len(want)+1 || !slices.EqualFunc(slices.DeleteFunc(got, isDescribed), want, sameEntry) {
			t.Errorf("packed %v: got %d of %d entries, want the %d undescribed ones and one more", packs, len(got), len(whole), len(want))
		}
	}
}
