package shell

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/cli/scan"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/shell/shelltest"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/wire"
)

// inventoryScript is a Lua script whose object holds 3,000 rows of 1 kB each. Large tables are
// fetched in pages, and reading all these rows takes twelve pages.
const inventoryScript = `local Inv = object "inv"
function Inv:init()
  self.rows, self.mixed, self.small = {}, {"a", "b", [false] = 1, [-1] = 2, [7] = 3}, {list = {3, 1, 2}, name = "x"}
  for i = 1, 3000 do self.rows[i] = {who = "w" .. i, note = string.rep("x", 1000)} end
  for i = 1, 600 do self.mixed["k" .. i] = string.rep("y", 1000) end
end
function Inv.replicated:rename(i, who) self.rows[i].who = who return i end
function Inv.query:last() return #self.rows end`

// meteredCluster is a fake cluster that counts the bytes of its responses. It keeps only the
// current state, so it can't serve the next page of a table from an earlier version of the state.
type meteredCluster struct {
	*shelltest.Cluster
	responseBytes atomic.Int64
}

func (c *meteredCluster) Do(op wire.Op, mode wire.Mode, timeout time.Duration, payload []byte, done func(command.Result, error)) {
	c.Cluster.Do(op, mode, timeout, payload, func(r command.Result, err error) {
		c.responseBytes.Add(int64(len(r.Values)))
		done(r, err)
	})
}

func inventorySession(t *testing.T, pretty *luatext.Pretty) (*Session, *meteredCluster, func(string) string) {
	t.Helper()
	c, out := &meteredCluster{Cluster: shelltest.New()}, shelltest.NewBuffer()
	if _, _, err := c.Deploy(context.Background(), []command.Script{{Name: "inv.lua", Source: inventoryScript}}); err != nil {
		t.Fatal(err)
	}
	s := New(Config{Cluster: c, Out: out, Err: out, Pretty: pretty})
	t.Cleanup(s.Close)
	if err := s.Refresh(context.Background()); err != nil {
		t.Fatal(err)
	}
	return s, c, func(src string) string {
		c.responseBytes.Store(0)
		if err := s.Input(context.Background(), "input", 1, src); err != nil {
			return "! " + err.Error()
		}
		return strings.TrimSpace(out.Take())
	}
}

func TestReadsCostWhatTheyUse(t *testing.T) {
	effort.Long(t)
	const field, entry, page, all = 100, 20 << 10, 2 * scan.PageBytes, 20 << 20
	cases := []struct {
		src, want string
		bytesMax  int64
	}{
		{"inv.rows[5].who", "w5", field},
		{"local i = 2 return inv.rows[i + 1].who:upper()", "W3", field},
		{"({inv})[1].rows[inv:last()].who", "w3000", field},
		{"coroutine.wrap(function() return inv.rows[6].who end)()", "w6", field},
		{"inv.rows[0], inv.rows[{}], inv.rows[0/0]", "nil\nnil\nnil", field},
		{"#inv.rows, #inv.mixed, table.size(inv.mixed), table.size(inv), #inv.small.name", "3000\n2\n605\n3\n1", field},
		{"inv.rows[9999].who.x", "! input:1:5: attempt to index a nil value (field [9999])", field},
		{"#inv.nope", "! input:1:6: attempt to get length of a nil value (field 'inv.nope')", field},
		{"inv.small.name.len == string.len", "true", field},
		{"(next(inv.rows)), (next(inv.rows, 7)), next(inv.rows, 3000)", "1\n8\nnil", entry},
		{"for k, v in table.range(inv.rows, {reverse = true, from = 2999}) do print(k, v.who) end", "3000\tw3000\n2999\tw2999", entry},
		{"for k in table.range(inv.mixed, {prefix = 'k60'}) do print(k) end", "k60\nk600", entry},
		{"table.range_size(inv.mixed, {prefix = 'k60'})", "2", entry},
		{"table.range_size(inv.rows, {offset = 10})", "2990", all},
		{"(table.range(inv.rows, {reverse = true, offset = 2})())", "2998", entry},
		{"n = 0 for k in table.range(inv.rows, {from = 10.5}) do n = n + k end return n", "4501445", all},
		{"for k, v in pairs(inv.rows) do print(k, v.who) break end", "1\tw1", page},
		{"for i, v in ipairs(inv.mixed) do print(i, v) end", "1\ta\n2\tb", page},
		{"n = 0 for k in pairs(inv.mixed) do n = n + 1 end return n", "605", all},
		{"for k, v in pairs(inv) do print(k, table.size(v)) end", "mixed\t605\nrows\t3000\nsmall\t2", all},
		// Assigning a Lua table from an object's state to a variable makes a copy, so changing the
		// copy does not affect the object.
		{"local t = inv.rows t[1] = 0 table.remove(t) return type(t), getmetatable(t), rawget(t, 1), #t, #inv.rows", "\"table\"\nnil\n0\n2999\n3000", all},
		{"local t = inv.small.list table.sort(t) return t, inv.small.list", "{1, 2, 3}\n{3, 1, 2}", field},
		{"(function(pairs) return pairs(inv.small) end)(type)", "table", field},
		{"local t = inv.rows inv:rename(1, 'new') return t[1].who, inv.rows[1].who", "\"w1\"\n\"new\"", all},
		{"inv.rows[inv:rename(2, 'new')].who", "w2", all},
	}
	_, c, input := inventorySession(t, nil)
	for _, k := range cases {
		if got := input(k.src); got != k.want {
			t.Errorf("%s\n got %.200q\nwant %q", k.src, got, k.want)
		} else if n := c.responseBytes.Load(); n > k.bytesMax {
			t.Errorf("%s: read %d bytes, want at most %d", k.src, n, k.bytesMax)
		}
	}
}

func TestLargeTablesPrintLikeCopies(t *testing.T) {
	effort.Long(t)
	s, _, input := inventorySession(t, nil)
	for _, json := range []bool{false, true} {
		s.JSON.Store(json)
		for _, path := range []string{"inv.rows", "inv.mixed"} {
			if got, want := input(path), input("local t = "+path+" return t"); got != want || len(got) < 2*scan.PageBytes {
				t.Errorf("%s, JSON %v: %d bytes %.80q, want %d bytes %.80q", path, json, len(got), got, len(want), want)
			}
		}
	}
}

func TestTerminalShowsFirstPage(t *testing.T) {
	s, c, input := inventorySession(t, &luatext.Pretty{Width: func() int { return 80 }})
	for _, src := range []string{"inv", "inv.rows"} {
		if got := input(src); !strings.Contains(got, luatext.CutText) || c.responseBytes.Load() > 2*scan.PageBytes {
			t.Errorf("%s: read %d bytes for %.200q", src, c.responseBytes.Load(), got)
		}
	}
	if all, err := s.Results(context.Background()); err != nil || !strings.Contains(all, `"w3000"`) {
		t.Errorf(".all: %d bytes, %v", len(all), err)
	}
}

// A loop over a large Lua table fetches the table page by page. Here a row changes during the loop,
// and the node does not keep the table's old version. If the loop has not read that row yet, the
// loop must continue and see the new value. If the loop has already read the row, the loop must
// fail.
func TestLoopAfterVersionIsLost(t *testing.T) {
	_, _, input := inventorySession(t, nil)
	const loop = `n = 0 for i, row in pairs(inv.rows) do n, last = n + 1, row.who if i == 1 then inv:rename(%d, "new") end end return n, last`
	if got := input(fmt.Sprintf(loop, 3000)); got != "3000\n\"new\"" {
		t.Errorf("a change ahead of the loop: %s", got)
	}
	if got := input(fmt.Sprintf(loop, 1)); !strings.Contains(got, scan.ErrChanged.Error()) {
		t.Errorf("a change behind the loop: %s", got)
	}
}

// BenchmarkFieldRead shows that the time to read one field does not depend on the size of the table
// that contains it.
func BenchmarkFieldRead(b *testing.B) {
	const source = `local Inv = object "inv"
		function Inv:init() self.rows = {} end
		function Inv.replicated:add(n) for _ = 1, n do self.rows[#self.rows + 1] = {who = "w", cents = 1} end end`
	for _, rows := range []int{1000, 1_000_000} {
		b.Run(fmt.Sprint(rows), func(b *testing.B) {
			c := shelltest.New()
			s := New(Config{Cluster: c, Out: io.Discard, Err: io.Discard})
			defer s.Close()
			_, _, err := c.Deploy(b.Context(), []command.Script{{Name: "inv.lua", Source: source}})
			if err == nil {
				err = s.Input(b.Context(), "fill", 1, fmt.Sprintf("for i = 1, %d do inv:add(1000) end", rows/1000))
			}
			for b.Loop() {
				if err = cmp.Or(err, s.Input(b.Context(), "input", 1, "inv.rows[5].who")); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
