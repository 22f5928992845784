package luafsm

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

const recyclingScript = `local R = object "r"
function R:init() self.list = {{name = "a", n = 1}, {name = "b", n = 2}} end
function R.query:rows(n)
  local out = {}
  for i = 1, n do out[i] = {true, false} end
  return out
end
function R.query:mixed(n)
  local out = setmetatable({}, {__index = function() return "missing" end})
  for i = 1, n do
    out["k" .. i] = i % 3 == 0 and copy(self.list[1]) or {n = i, list = {i}}
    if i % 5 == 0 then out["k" .. i - 1] = nil end
  end
  return setmetatable(out, nil), getmetatable({}), next({})
end
function R.query:walks(n)
  local walks, out = {}, {}
  for i = 1, n do walks[pairs(self.list)] = i end
  for walk, i in pairs(walks) do
    local key = walk(self.list)
    out[i] = {key, i % 2 == 0 and walk(self.list, key)} -- the others stay unfinished
  end
  return out
end
function R.query:loops(n)
  for _ = 1, n do
    for _ in pairs(self.list) do end
  end
  return {{true}}
end
function R.query:fails(n)
  local _, caught = pcall(error, {self:rows(n)})
  error({caught = caught, more = self:mixed(n)})
end`

// A Querier reuses the memory of its queries' tables. No query may see anything of an earlier one.
func TestQueriesSeeNoEarlierTables(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("r.lua", recyclingScript)
	v := r.m.Publish()
	defer v.Release()
	random := rand.New(rand.NewPCG(1, 2))
	used := NewQuerier()
	for range 300 {
		method := []string{"rows", "mixed", "walks", "fails"}[random.IntN(4)]
		n := random.IntN(100)
		query := command.AppendQuery(nil, "r", method, args(n))
		if got, want := used.Query(v, query, nil), NewQuerier().Query(v, query, nil); !bytes.Equal(got, want) {
			t.Fatalf("%s(%d) returned %q, but %q on a new Querier", method, n, got, want)
		}
	}
}

func TestSmallResultsAllocateNoTables(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("r.lua", recyclingScript)
	v := r.m.Publish()
	defer v.Release()
	q := NewQuerier()
	var out []byte
	allocations := func(rows int) float64 {
		query := command.AppendQuery(nil, "r", "rows", args(rows))
		return testing.AllocsPerRun(20, func() { out = q.Query(v, query, out[:0]) })
	}
	if one, ten := allocations(1), allocations(10); ten > one+1 {
		t.Errorf("a query allocates %v times for one row, and %v times for ten", one, ten)
	}
}

func TestLoopsAndResultsOfQueriesAllocateNothing(t *testing.T) {
	if forcesPacking() {
		t.Skip("reading a packed table allocates its handle")
	}
	r := newRig(t)
	r.mustDeploy("r.lua", recyclingScript)
	v := r.m.Publish()
	defer v.Release()
	q := NewQuerier()
	query := command.AppendQuery(nil, "r", "loops", args(5))
	var out []byte
	if n := testing.AllocsPerRun(20, func() { out = q.Query(v, query, out[:0]) }); n > 0 {
		t.Errorf("a query with five loops allocates %v times", n)
	}
}
