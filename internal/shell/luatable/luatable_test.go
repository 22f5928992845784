package luatable

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/lua/luastd"
)

func newTable() *lua.LTable { return &lua.LTable{Metatable: lua.LNil} }

// keyKinds make the i-th key of each kind.
var keyKinds = map[string]func(i int) lua.LValue{
	"string":    func(i int) lua.LValue { return lua.LString(fmt.Sprint("job-", i)) },
	"integer":   func(i int) lua.LValue { return lua.LNumber(i + 1) },
	"scattered": func(i int) lua.LValue { return lua.LNumber(50*i + 50) },
	"fraction":  func(i int) lua.LValue { return lua.LNumber(i) + 0.5 },
	"table":     func(int) lua.LValue { return newTable() },
}

// firstKey has the two ways in which Lua code takes any entry.
var firstKey = map[string]func(*lua.LTable) lua.LValue{
	"next": func(t *lua.LTable) lua.LValue {
		k, _ := Sorted{t}.Next(lua.LNil)
		return k
	},
	"pairs": func(t *lua.LTable) lua.LValue {
		k, _, _ := new(cursor).next(t, lua.LNil)
		return k
	},
}

// Random changes give the same entries as in a plain gopher-lua table, in the same order.
func TestMatchesGopherLua(t *testing.T) {
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 0))
		got, want := newTable(), newTable()
		span := 10 << rng.IntN(11)
		for range 60 {
			kind, first, step := rng.IntN(6), rng.IntN(span), []int{1, -1, 31, 33, -70}[rng.IntN(5)]
			v := []lua.LValue{lua.LNil, lua.LNumber(first)}[rng.IntN(2)]
			for i := range 1 << rng.IntN(10) {
				n := max(first+i*step, 0)
				var k lua.LValue = lua.LNumber(n)
				switch kind {
				case 0:
					k = keyKinds["string"](n % 400)
				case 1:
					k = keyKinds["fraction"](n % 200)
				}
				Set(got, k, v)
				want.RawSet(k, v)
			}
			if rng.IntN(5) == 0 {
				take := firstKey[[]string{"next", "pairs"}[rng.IntN(2)]]
				for range Size(got) - rng.IntN(5) {
					k := take(got)
					Set(got, k, lua.LNil)
					want.RawSet(k, lua.LNil)
				}
			}
			if err := compare(got, want); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
		}
	}
}

func compare(got, want *lua.LTable) error {
	var keys []lua.LValue
	var loop cursor
	for after := lua.LNil; ; {
		wantKey, wantValue := want.Next(after)
		k, v, err := loop.next(got, after)
		fresh, _, _ := new(cursor).next(got, after)
		if err != nil || k != wantKey || fresh != k || v != wantValue || Get(got, k) != v {
			return fmt.Errorf("after %v: got %v (or %v) = %v, %v, want %v = %v", after, k, fresh, v, err, wantKey, wantValue)
		}
		if k == lua.LNil {
			break
		}
		keys = append(keys, k)
		after = k
	}
	if Size(got) != len(keys) {
		return fmt.Errorf("got the size %d, want %d", Size(got), len(keys))
	}
	if n := Len(got); (n > 0 && isNil(want.RawGetInt(n))) || !isNil(want.RawGetInt(n+1)) {
		return fmt.Errorf("the length %d is not the end of a sequence", n)
	}
	slices.SortFunc(keys, luastd.CompareKeys)
	for _, reverse := range []bool{false, true} {
		next := Sorted{got}.Walk(lua.LNil, lua.LNil, reverse)
		for _, wantKey := range append(keys, lua.LNil) {
			if k, _, _ := next(); k != wantKey {
				return fmt.Errorf("sorted, reverse %v: got %v, want %v", reverse, k, wantKey)
			}
		}
		slices.Reverse(keys)
	}
	return nil
}

// A worker's table of running jobs stays small, whether or not the worker iterates over it.
func TestChurnLeavesNothingBehind(t *testing.T) {
	for kind, key := range keyKinds {
		for _, way := range []string{"next", "pairs", "neither"} {
			running := newTable()
			previous := key(0)
			for i := 1; i < 10*removedMax; i++ {
				k := key(i)
				Set(running, k, lua.LTrue)
				Set(running, previous, lua.LNil)
				previous = k
				if first := firstKey[way]; first != nil && first(running) != k {
					t.Fatalf("%s, %s: got %v, want %v", kind, way, first(running), k)
				}
			}
			parts := open(running)
			x := parts.ensureExtras()
			slots := cap(parts.Array) + len(parts.Keys) + len(parts.K2I) + len(x.history.retired) + len(x.scattered.values)
			if slots > 3*removedMax {
				t.Errorf("%s, %s: one entry takes %d slots", kind, way, slots)
			}
		}
	}
}

// Taking the first entry does not pass the removed ones again: they are in a gap, or not in the index.
func TestDrainingSkipsRemovedKeys(t *testing.T) {
	const n = 500
	for kind, key := range keyKinds {
		for way, first := range firstKey {
			jobs := newTable()
			for i := range n {
				Set(jobs, key(i), lua.LTrue)
			}
			for range n - 1 {
				Set(jobs, first(jobs), lua.LNil)
			}
			last := first(jobs)
			parts := open(jobs)
			x := parts.ensureExtras()
			if way == "next" && (kind == "string" || kind == "fraction") {
				if got := x.index.neighbor(lua.LNil, false); got != last {
					t.Errorf("%s: the index starts with %v, want %v", kind, got, last)
				}
			} else if steps := len(parts.Array) - x.arrayGap.to + len(parts.order()) - x.history.gap.to; steps > 2 {
				t.Errorf("%s, %s: finding the only entry takes %d steps", kind, way, steps)
			}
		}
	}
}

// A loop may wait, while other tasks change the table so much that it forgets the loop's key.
func TestLoopOutlivesItsKey(t *testing.T) {
	for _, way := range []string{"next", "pairs"} {
		jobs := newTable()
		want := []lua.LValue{newTable(), newTable(), newTable(), newTable()}
		for _, k := range want {
			Set(jobs, k, lua.LTrue)
		}
		var loop cursor
		k := lua.LNil
		for i, wantKey := range append(want, lua.LNil) {
			var err error
			if way == "next" {
				k, err = Sorted{jobs}.Next(k)
			} else {
				k, _, err = loop.next(jobs, k)
			}
			if k != wantKey || err != nil {
				t.Fatalf("%s, step %d: got %v, %v, want %v", way, i, k, err, wantKey)
			}
			if i == 1 || i == 2 {
				Set(jobs, k, lua.LNil)
			}
			for range 3 * removedMax {
				other := newTable()
				Set(jobs, other, lua.LTrue)
				Set(jobs, other, lua.LNil)
				Pairs(jobs)(func(_, _ lua.LValue) bool { return true })
			}
		}
	}
}

// Assignments to globals, and gopher-lua's libraries, don't go through Set.
func TestKeyReturnsThroughGopherLua(t *testing.T) {
	globals := newTable()
	globals.RawSetString("a", lua.LTrue)
	globals.RawSetString("b", lua.LTrue)
	for way, first := range firstKey {
		globals.RawSetString("a", lua.LNil)
		firstKey["next"](globals)
		globals.RawSetString("a", lua.LTrue)
		if got := first(globals); got != lua.LString("a") {
			t.Errorf("%s: got %v, want a", way, got)
		}
	}
}

func TestListFilledBackwardsIsAnArray(t *testing.T) {
	list := newTable()
	for i := 5000; i > 4000; i-- {
		SetItem(list, i, lua.LTrue)
	}
	if got := len(open(list).Array); got != 5000 {
		t.Errorf("got an array of %d, want 5000", got)
	}
}

// Machine versions 1 and 2 run on gopher-lua in the same process, and must not be affected.
func TestOnlyEnabledStatesChange(t *testing.T) {
	for enable, want := range map[bool]int{false: 5000, true: 0} {
		l := lua.NewState()
		defer l.Close()
		if enable {
			Enable(l)
		}
		if err := l.DoString(`local t = {} t[5000] = 1 assert(t[5000] == 1) return t`); err != nil {
			t.Fatal(err)
		}
		if got := len(open(l.CheckTable(1)).Array); got != want {
			t.Errorf("enabled %v: got an array of %d, want %d", enable, got, want)
		}
	}
}
