package luafsm

import (
	"errors"
	"strings"
	"sync"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

const constantsScript = `local Base = {}
Base.__index = Base
Base.__add = function(a, b) return a.n + b.n end
function Base:twice() return 2 * self.n end
local items, byTable, record = {}, {}, {name = "a", tags = {"x", "y"}}
for i = 1, 100 do
  items[i] = setmetatable({n = i}, Base)
  byTable[items[i]] = i
end
local K = object "k"
function K.query:sum()
  local sum = 0
  for _, item in ipairs(items) do sum = sum + item:twice() + (item + item) end
  local key, n = next(byTable)
  while key do
    sum = sum + n
    key, n = next(byTable, key)
  end
  return sum, getmetatable(items[1]) == Base, setmetatable({n = 4}, Base):twice()
end
function K.query:derive()
  local own = copy(record)
  own.more = record
  table.insert(own.tags, ("z"):upper())
  return json.encode(own), record
end
function K.query:change()
  local failed = 0
  for _, write in ipairs {
    function() items[1].n = 0 end,
    function() table.insert(items, 1) end,
    function() table.remove(items) end,
    function() table.sort(items, function(a, b) return a.n > b.n end) end,
    function() setmetatable(items[1], nil) end,
    function() rawset(items, 1, 0) end,
  } do
    local _, why = pcall(write)
    if why:find("tables of the script") then failed = failed + 1 end
  end
  return failed
end
function K.query:sink() return 1 + self:sink() end
`

// Queries that run in parallel use one copy of a script's tables, and can't change it.
func TestQueriesShareOneProgram(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("k.lua", constantsScript)
	v := r.m.Publish()
	defer v.Release()
	queriers := []*Querier{NewQuerier(), NewQuerier(), NewQuerier(), NewQuerier()}
	var wg sync.WaitGroup
	for _, q := range queriers {
		wg.Go(func() {
			for range 3 {
				for _, c := range []struct{ method, want string }{
					{"change", "6"},
					{"sum", "25250 true 8"},
					{"derive", `"tags":["x","y","Z"]} {name=a,tags={x,y}}`},
					{"sink", "stack overflow"}, // which renews the Lua state
				} {
					got := show(decodeResult(t, q.Query(v, command.AppendQuery(nil, "k", c.method, nil), nil)))
					if !strings.Contains(got, c.want) {
						t.Errorf("%s: got %s, want %s", c.method, got, c.want)
					}
				}
			}
		})
	}
	wg.Wait()
	if queriers[0].prog.defs["k"] != queriers[1].prog.defs["k"] {
		t.Error("each Querier has loaded the script")
	}
}

// A dry run loads its own copy of the scripts, so it needs query memory for their tables.
func TestDryRunBorrowsForItsCopyOfTheScripts(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("k.lua", `local texts = {}
for i = 1, 100 do texts[i] = ("x"):rep(40000) end
local K = object "k"
function K.replicated:count() return #texts end`)
	v := r.m.Publish()
	defer v.Release()
	borrowed := 0
	q := &Querier{Lend: func(n int) error { borrowed += n; return nil }}
	dryRun := command.AppendExplain(nil, "k", "count", nil)
	decodeResult(t, q.Query(v, dryRun, nil))
	if borrowed < 4_000_000 {
		t.Errorf("borrowed %d bytes for 4 MB of constants", borrowed)
	}
	q.Lend = func(int) error { return errors.New("no memory") }
	if got := show(decodeResult(t, q.Query(v, dryRun, nil))); !strings.HasPrefix(got, "overloaded") {
		t.Errorf("without query memory: got %s, want overloaded", got)
	}
}
