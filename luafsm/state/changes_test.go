package state

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// replayObserver is an observer that records its notifications as text and replays them on a copy
// of the state.
type replayObserver struct {
	object        string // the name of the only object to observe, or "" to observe all objects
	notifications []string
	copy          *Store
}

func (o *replayObserver) Wants(object string) bool { return o.object == "" || o.object == object }

func (o *replayObserver) Changed(path []lua.LValue, new lua.LValue) {
	line := ""
	for _, k := range path {
		kk, _, _ := (&Table{}).keyOf(k)
		line = joinPath(line, kk)
	}
	b, err := AppendValue(nil, nil, new, Limits{Depth: DepthMax + 1})
	must(err)
	if o.copy != nil {
		t := o.copy.Root()
		for _, k := range path[:len(path)-1] {
			t, _ = TableOf(t.Get(nil, k))
		}
		v, err := o.copy.Copy(nil, new, Limits{Depth: DepthMax + 1})
		must(err)
		must(t.Set(path[len(path)-1], v))
	}
	o.notifications = append(o.notifications, fmt.Sprintf("%s=%x", line, b))
}

func TestObserve(t *testing.T) {
	n := func(f float64) lua.LValue { return lua.LNumber(f) }
	for _, k := range []struct {
		name string
		call func(g *treeFixture)
		want string
	}{
		{"nothing", func(*treeFixture) {}, ""},
		{"a field", func(g *treeFixture) { set(g.a, "x", n(1)) }, "a.x=01"},
		{"the same value", func(g *treeFixture) { set(tableAt(g.a, "p"), "x", lua.LNil); set(tableAt(g.a, "p", "q"), "n", n(1)) }, ""},
		{"deep, and the last of two", func(g *treeFixture) { set(tableAt(g.a, "p", "q"), "n", n(2)); set(tableAt(g.a, "p", "q"), "n", n(3)) }, "a.p.q.n=03"},
		{"there and back", func(g *treeFixture) { set(g.a, "x", n(2)); set(g.a, "x", lua.LNil) }, ""},
		{"gone", func(g *treeFixture) { set(tableAt(g.a, "p"), "q", lua.LNil) }, "a.p.q=c0"},
		{"written, then gone", func(g *treeFixture) { set(tableAt(g.a, "p", "q"), "n", n(2)); set(g.a, "p", lua.LNil) }, "a.p=c0"},
		{"gone and put back", func(g *treeFixture) {
			p := tableAt(g.a, "p")
			set(g.a, "p", lua.LNil)
			set(tableAt(p, "q"), "n", n(2))
			set(g.a, "p", p)
		}, "a.p.q.n=02"},
		{"moved", func(g *treeFixture) {
			q := tableAt(g.a, "p", "q")
			set(tableAt(g.a, "p"), "q", lua.LNil)
			set(g.b, "q", q)
			set(q, "n", n(2))
		}, "a.p.q=c0;b.q=81a16e02"},
		{"a new table, filled later", func(g *treeFixture) {
			v := g.newTable()
			set(g.a, "x", v)
			sub, _ := TableOf(v)
			set(sub, "y", n(1))
		}, "a.x=81a17901"},
		{"appended", func(g *treeFixture) { must(tableAt(g.a, "list").SetIndex(3, n(9))) }, "a.list[3]=09"},
		{"inserted", func(g *treeFixture) { must(tableAt(g.a, "list").Insert(1, n(9))) }, "a.list=930981a16e0181a16e02"},
		{"gone, put back, and inserted", func(g *treeFixture) {
			l := tableAt(g.a, "list")
			set(g.a, "list", lua.LNil)
			set(g.a, "list", l)
			must(l.Insert(1, n(9)))
		}, "a.list=930981a16e0181a16e02"},
		{"removed, and written where it moved", func(g *treeFixture) {
			second, _ := TableOf(tableAt(g.a, "list").GetIndex(nil, 2))
			_, err := tableAt(g.a, "list").Remove(1)
			must(err)
			set(second, "n", n(5))
		}, "a.list=9181a16e05"},
		{"an object", func(g *treeFixture) { set(g.Root(), "b", lua.LNil); set(g.Root(), "c", g.newTable("x", n(1))) }, "b=c0;c=81a17801"},
		{"another section", func(g *treeFixture) { set(g.Section("other"), "x", n(1)) }, ""},
	} {
		t.Run(k.name, func(t *testing.T) {
			g := newTreeFixture()
			o := &replayObserver{}
			g.Observe(o)
			g.Begin()
			k.call(g)
			g.Rollback()
			g.Begin()
			g.Begin()
			k.call(g)
			must(g.Commit())
			g.Rollback() // undo the inner, committed call, as a dry run does
			if len(o.notifications) > 0 {
				t.Fatalf("told of a call that was undone: %s", o.notifications)
			}
			g.Begin()
			k.call(g)
			must(g.Commit())
			if got := strings.Join(o.notifications, ";"); got != k.want {
				t.Errorf("got  %s\nwant %s", got, k.want)
			}
		})
	}
}

func TestObserveOneObject(t *testing.T) {
	g := newTreeFixture()
	o := &replayObserver{object: "b"}
	g.Observe(o)
	g.Begin()
	set(g.a, "x", lua.LTrue)
	set(g.b, "x", lua.LTrue)
	must(g.Commit())
	if got := strings.Join(o.notifications, ";"); got != "b.x=c3" {
		t.Errorf("got %s", got)
	}
}

// For random calls, replaying the notifications on a copy of the old state yields the new state. A
// call that changes nothing causes no notification.
func TestObserveRandom(t *testing.T) {
	effort.Long(t)
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 7))
		s, o := NewStore(), &replayObserver{copy: NewStore()}
		s.Observe(o)
		for call := range 60 {
			before := s.Digest()
			o.notifications = nil
			o.copy.Begin()
			s.Begin()
			inserts := randomWrites(r, s)
			if err := s.Commit(); err != nil {
				s.Rollback()
				inserts = false
			}
			if err := o.copy.Commit(); err != nil {
				t.Fatalf("seed %d call %d: %v", seed, call, err)
			}
			if s.Digest() != o.copy.Digest() {
				t.Fatalf("seed %d call %d: the copy differs after %s", seed, call, o.notifications)
			}
			if s.Digest() == before && len(o.notifications) > 0 && !inserts && !slices.ContainsFunc(o.notifications, newValueIsTable) {
				t.Fatalf("seed %d call %d: nothing has changed, told %s", seed, call, o.notifications)
			}
		}
	}
}

// newValueIsTable reports whether the new value in a recorded notification is a table. Replacing a
// table with an equal table causes a notification although the state looks unchanged, so the test
// has to allow for such notifications.
func newValueIsTable(line string) bool {
	_, value, _ := strings.Cut(line, "=")
	return value[0] == '8' || value[0] == '9'
}

// randomWrites makes a few writes to random tables of the state. It reports whether any write
// shifted the items of a list.
func randomWrites(r *rand.Rand, s *Store) (shifted bool) {
	tables := func() (all []*Table) {
		var walk func(t *Table)
		walk = func(t *Table) {
			if slices.Contains(all, t) {
				return
			}
			all = append(all, t)
			t.Each(nil, func(_, v lua.LValue) bool {
				if sub, ok := TableOf(v); ok {
					walk(sub)
				}
				return true
			})
		}
		s.Root().Each(nil, func(_, v lua.LValue) bool { sub, _ := TableOf(v); walk(sub); return true })
		return all
	}
	for range 1 + r.IntN(6) {
		all := tables()
		if len(all) == 0 || r.IntN(12) == 0 {
			v := lua.LValue(s.NewTable(0, 0))
			if r.IntN(3) == 0 {
				v = lua.LNil
			}
			must(s.Root().SetString(string(rune('a'+r.IntN(3))), v))
			continue
		}
		t := all[r.IntN(len(all))]
		value := []lua.LValue{lua.LNil, lua.LNumber(r.IntN(3)), lua.LTrue, lua.LString("s"), s.NewTable(0, 0), all[r.IntN(len(all))]}[r.IntN(6)]
		n := t.Len(nil)
		switch r.IntN(6) {
		case 0:
			must(t.Insert(1+r.IntN(n+1), value))
			shifted = true
		case 1:
			if n > 0 {
				_, err := t.Remove(1 + r.IntN(n))
				must(err)
				shifted = true
			}
		case 2:
			must(t.SetIndex(1+r.IntN(4), value))
		default:
			must(t.SetString(string(rune('p'+r.IntN(4))), value))
		}
	}
	return shifted
}
