package luafsm

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"math/rand"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// modelCall is a call or query with the result that the model expects.
type modelCall struct {
	query  bool
	method string
	args   []any
	want   string
}

// compareWithModel makes random calls to a built-in object, and compares each result with that of a
// model written in Go. newModel returns a function that generates the next call and its expected
// result. The state machine is periodically restored from a snapshot. At the end, the test lets all
// deadlines pass and checks that no timer remains.
func compareWithModel(t *testing.T, object string, newModel func(*rand.Rand, *rig) func() modelCall) {
	for seed := range effort.EachSeed[int64](t, 2, 4, 6) {
		r, rng := newRig(t), rand.New(rand.NewSource(seed))
		source := script(t, object+".lua")
		// The list object removes its first item differently once it holds more than shift_most
		// items. For half of the seeds, lower that threshold so that short lists take this code
		// path too.
		if seed%2 == 1 {
			source = strings.Replace(source, "shift_most = 1000", "shift_most = 1", 1)
		}
		r.mustDeploy(object+".lua", source)
		next := newModel(rng, r)
		var done []string
		for i := range 400 {
			r.clock += int64(rng.Intn(3)) * int64(rng.Intn(2000))
			// Apply a log entry to advance the clock, because a query sees the timestamp of the
			// last entry as the current time.
			r.apply(command.AppendTick(nil))
			r.tick()
			s := next()
			var got string
			if s.query {
				got = show(r.query(command.AppendQuery(nil, object, s.method, args(s.args...))))
			} else {
				got = show(r.call(object, s.method, s.args...))
			}
			done = append(done, fmt.Sprintf("%d: %s%v = %s", r.clock, s.method, s.args, got))
			if got != s.want {
				t.Fatalf("seed %d: want %s\n%s", seed, s.want, strings.Join(done[max(0, len(done)-30):], "\n"))
			}
			if i%100 == 99 {
				r.m = restored(t, r.m)
			}
		}
		r.clock += 1_000_000_000
		r.tick()
		if n := r.timers(); n != 0 {
			t.Errorf("seed %d: %d timers are left", seed, n)
		}
	}
}

// formatList formats a list in the same way as the function show.
func formatList[T any](l []T) string {
	var out []string
	for _, v := range l {
		out = append(out, fmt.Sprint(v))
	}
	return "{" + strings.Join(out, ",") + "}"
}

func TestListModel(t *testing.T) {
	effort.Long(t)
	compareWithModel(t, "list", func(rng *rand.Rand, _ *rig) func() modelCall {
		var l []int
		return func() modelCall {
			v, n := rng.Intn(8), len(l)
			switch op := rng.Intn(12); {
			case op < 3:
				l = append(l, v)
				return modelCall{false, "append", []any{v}, fmt.Sprint(n + 1)}
			case op < 5:
				at := rng.Intn(n + 1)
				l = slices.Insert(l, at, v)
				return modelCall{false, "insert", []any{at + 1, v}, fmt.Sprint(n + 1)}
			case op == 5:
				at := slices.Index(l, v)
				if at < 0 {
					return modelCall{false, "remove", []any{v}, "nil"}
				}
				l = slices.Delete(l, at, at+1)
				return modelCall{false, "remove", []any{v}, fmt.Sprint(at + 1)}
			case op == 6 && n > 0:
				at := []int{0, 0, n - 1, rng.Intn(n)}[rng.Intn(4)]
				was := l[at]
				l = slices.Delete(l, at, at+1)
				return modelCall{false, "pop", []any{at - n}, fmt.Sprint(was)}
			case op == 7 && n > 0:
				at := rng.Intn(n)
				was := l[at]
				l[at] = v
				return modelCall{false, "set", []any{at + 1, v}, fmt.Sprint(was)}
			case op == 8 && n > 0:
				slices.Sort(l)
				return modelCall{false, "sort", nil, ""}
			case op == 9:
				return modelCall{true, "len", nil, fmt.Sprint(n)}
			case n == 0:
				return modelCall{false, "pop", nil, "nil"}
			}
			return modelCall{true, "values", nil, formatList(l)}
		}
	})
}

func TestDictModel(t *testing.T) {
	effort.Long(t)
	compareWithModel(t, "dict", func(rng *rand.Rand, _ *rig) func() modelCall {
		m := map[string]int{}
		was := func(k string) string {
			if v, ok := m[k]; ok {
				return fmt.Sprint(v)
			}
			return "nil"
		}
		return func() modelCall {
			k, v := string(rune('a'+rng.Intn(12))), rng.Intn(100)
			before := was(k)
			switch rng.Intn(8) {
			case 0, 1, 2:
				m[k] = v
				return modelCall{false, "set", []any{k, v}, before}
			case 3:
				delete(m, k)
				return modelCall{false, "pop", []any{k}, before}
			case 4:
				if before == "nil" {
					m[k] = v
				}
				return modelCall{false, "setdefault", []any{k, v}, was(k)}
			case 5:
				return modelCall{true, "len", nil, fmt.Sprint(len(m))}
			case 6:
				return modelCall{true, "get", []any{k}, before}
			}
			if len(m) == 0 {
				return modelCall{false, "clear", nil, ""}
			}
			return modelCall{true, "keys", nil, formatList(slices.Sorted(maps.Keys(m)))}
		}
	})
}

func TestSetModel(t *testing.T) {
	compareWithModel(t, "set", func(rng *rand.Rand, _ *rig) func() modelCall {
		// Use small integers from 1 up as keys, so that the list part of the Lua table grows and
		// shrinks.
		m := map[int]bool{}
		return func() modelCall {
			k := 1 + rng.Intn(10)
			had := m[k]
			switch rng.Intn(6) {
			case 0, 1:
				m[k] = true
				return modelCall{false, "add", []any{k}, fmt.Sprint(!had)}
			case 2:
				delete(m, k)
				return modelCall{false, "discard", []any{k}, fmt.Sprint(had)}
			case 3:
				if len(m) == 0 {
					return modelCall{false, "pop", nil, "nil"}
				}
				first := slices.Min(slices.Collect(maps.Keys(m)))
				delete(m, first)
				return modelCall{false, "pop", nil, fmt.Sprint(first)}
			case 4:
				return modelCall{true, "contains", []any{k}, fmt.Sprint(had)}
			}
			if len(m) == 0 {
				return modelCall{true, "len", nil, "0"}
			}
			return modelCall{true, "members", nil, formatList(slices.Sorted(maps.Keys(m)))}
		}
	})
}

// job is one element of the queue that queueModel simulates.
type job struct {
	id, tries int
	priority  float64
	due       int64
}

// queueModel is a model of the queue object and, with priorities enabled, of the pqueue object.
type queueModel struct {
	rng         *rand.Rand
	r           *rig
	priorities  bool
	ready, dead []job
	taken       map[int64]job // by receipt; a job that waits for its retry has its negative id
	id          int
	receipt     int64
}

func (q *queueModel) enqueue(j job) {
	q.ready = append(q.ready, j)
	slices.SortFunc(q.ready, func(a, b job) int {
		return cmp.Or(cmp.Compare(a.priority, b.priority), cmp.Compare(a.id, b.id))
	})
}

func (q *queueModel) requeue(j job) {
	if j.tries < 3 {
		q.enqueue(j)
	} else {
		q.dead = append(q.dead, j)
		slices.SortFunc(q.dead, func(a, b job) int { return cmp.Compare(a.id, b.id) })
		q.dead = q.dead[max(0, len(q.dead)-2):]
	}
}

// expire requeues the jobs whose deadline has passed, in deadline order, as the timers do.
func (q *queueModel) expire() {
	for {
		var earliest int64
		for receipt, j := range q.taken {
			if j.due <= q.r.clock && (earliest == 0 || cmp.Or(cmp.Compare(j.due, q.taken[earliest].due), cmp.Compare(receipt, earliest)) < 0) {
				earliest = receipt
			}
		}
		if earliest == 0 {
			return
		}
		j := q.taken[earliest]
		delete(q.taken, earliest)
		q.requeue(j)
	}
}

func (q *queueModel) reserve(seconds int) modelCall {
	if len(q.ready) == 0 {
		return modelCall{false, "reserve", []any{seconds}, "nil"}
	}
	j := q.ready[0]
	q.ready = q.ready[1:]
	q.receipt++
	j.tries++
	j.due = q.r.clock + int64(seconds)*1000
	q.taken[q.receipt] = j
	priority := ""
	if q.priorities {
		priority = fmt.Sprintf("priority=%.14g,", j.priority)
	}
	return modelCall{false, "reserve", []any{seconds}, fmt.Sprintf("{id=%d,%sreceipt=%d,tries=%d,value=v}", j.id, priority, q.receipt, j.tries)}
}

func (q *queueModel) next() modelCall {
	q.expire()
	seconds, receipt := 1+q.rng.Intn(5), firstReceipt+q.rng.Int63n(q.receipt-firstReceipt+2)
	j, valid := q.taken[receipt]
	switch op := q.rng.Intn(12); op {
	case 0, 1, 2:
		return q.put()
	case 3, 4:
		return q.reserve(seconds)
	case 5:
		delete(q.taken, receipt)
		return modelCall{false, "ack", []any{float64(receipt)}, fmt.Sprint(valid)}
	case 6, 7:
		delay := q.rng.Intn(2) * seconds
		if valid {
			delete(q.taken, receipt)
			if delay > 0 && j.tries < 3 {
				j.due = q.r.clock + int64(delay)*1000
				q.taken[-int64(j.id)] = j
			} else {
				q.requeue(j)
			}
		}
		return modelCall{false, "fail", []any{float64(receipt), delay}, fmt.Sprint(valid)}
	case 8:
		if valid {
			j.due = q.r.clock + int64(seconds)*1000
			q.taken[receipt] = j
		}
		return modelCall{false, "extend", []any{float64(receipt), seconds}, fmt.Sprint(valid)}
	case 9:
		if len(q.ready) == 0 {
			return modelCall{false, "get", []any{"none"}, "none"}
		}
		q.ready = q.ready[1:]
		return modelCall{false, "get", []any{"none"}, "v"}
	case 10:
		return q.revive()
	}
	return modelCall{true, "qsize", nil, fmt.Sprint(len(q.ready), len(q.taken), len(q.dead))}
}

func (q *queueModel) full() bool { return len(q.ready)+len(q.taken) >= 8 }

func (q *queueModel) put() modelCall {
	s := modelCall{false, "put", []any{"v"}, "nil"}
	priority := 0.0
	if q.priorities {
		priority = []float64{-1e300, -2.5, -1, -1e-300, 0, 1e-5, 1, 2, 1e9}[q.rng.Intn(9)]
		s.args = append(s.args, priority)
	}
	if !q.full() {
		q.id++
		q.enqueue(job{id: q.id, priority: priority})
		s.want = fmt.Sprint(q.id)
	}
	return s
}

func (q *queueModel) revive() modelCall {
	if len(q.dead) == 0 || q.full() {
		return modelCall{true, "full", nil, fmt.Sprint(q.full())}
	}
	j := q.dead[0]
	s := modelCall{false, "revive", []any{j.id}, fmt.Sprint(q.id + 1)}
	q.dead = q.dead[1:]
	q.id++
	j.id, j.tries = q.id, 0
	q.enqueue(j)
	return s
}

func testQueueModel(t *testing.T, object string) {
	compareWithModel(t, object, func(rng *rand.Rand, r *rig) func() modelCall {
		q := &queueModel{rng: rng, r: r, priorities: object == "pqueue", taken: map[int64]job{}, id: 1, receipt: firstReceipt - 1}
		options := codec.AppendMapLen(nil, 4)
		for _, o := range []struct {
			name string
			n    int64
		}{{"backoff", 0}, {"capacity", 8}, {"dead", 2}, {"tries", 3}} {
			options = codec.AppendInt(codec.AppendString(options, o.name), o.n)
		}
		r.call(object, "configure", options)
		return q.next
	})
}

func TestQueueModel(t *testing.T) { testQueueModel(t, "queue") }
func TestPQueueModel(t *testing.T) {
	effort.Long(t)
	testQueueModel(t, "pqueue")
}

func TestLedgerModel(t *testing.T) {
	effort.Long(t)
	compareWithModel(t, "ledger", func(rng *rand.Rand, r *rig) func() modelCall {
		type hold struct {
			key, from, to string
			amount        int
			expires       int64
		}
		names := []string{"a", "b", "c"}
		balance, credit, total, serial := map[string]int{}, map[string]int{}, 0, 0
		var holds []hold
		earlierCalls := map[string]modelCall{}
		for _, n := range names {
			r.call("ledger", "open", n)
		}
		available := func(who string) int {
			n := balance[who] + credit[who]
			for _, h := range holds {
				if h.from == who {
					n -= h.amount
				}
			}
			return n
		}
		refuse := func(s modelCall, who string, n int) modelCall {
			params := "(from, to, amount, key)"
			if s.method == "withdraw" {
				params = "(account, amount, key)"
			}
			s.want = fmt.Sprintf("script: insufficient_funds: ledger:%s%s: %s can't pay %d", s.method, params, who, n)
			return s
		}
		return func() modelCall {
			serial++
			holds = slices.DeleteFunc(holds, func(h hold) bool { return h.expires <= r.clock })
			key, n := fmt.Sprint("k", serial), 1+rng.Intn(50)
			from, to := names[rng.Intn(3)], names[rng.Intn(3)]
			s := modelCall{method: "deposit", args: []any{from, n, key}}
			switch op := rng.Intn(13); {
			case op == 0:
				balance[from] += n
				total += n
				s.want = fmt.Sprint(balance[from])
			case op == 1:
				s.method = "withdraw"
				if available(from) < n {
					return refuse(s, from, n)
				}
				balance[from] -= n
				total -= n
				s.want = fmt.Sprint(balance[from])
			case op < 4 && from != to:
				s.method, s.args = "transfer", []any{from, to, n, key}
				if available(from) < n {
					return refuse(s, from, n)
				}
				balance[from] -= n
				balance[to] += n
				s.want = fmt.Sprint(balance[from], balance[to])
			// Repeat an earlier call, which must return its original result.
			case op == 4 && len(earlierCalls) > 0:
				return earlierCalls[slices.Sorted(maps.Keys(earlierCalls))[rng.Intn(len(earlierCalls))]]
			case op == 5:
				return modelCall{true, "balance", []any{from}, fmt.Sprint(balance[from])}
			case op == 6:
				credit[from] = 2 * (n - 1)
				return modelCall{false, "allow", []any{from, credit[from]}, ""}
			case (op == 7 || op == 8) && from != to:
				const seconds = 16
				options := codec.AppendInt(codec.AppendString(codec.AppendMapLen(nil, 1), "timeout"), seconds)
				s = modelCall{method: "hold", args: []any{from, to, n, key, options}}
				if available(from) < n {
					return refuse(s, from, n)
				}
				expires := firstMillisecond(float64(r.clock)/1000 + seconds)
				holds = append(holds, hold{key, from, to, n, int64(expires)})
				return s
			case op == 9 && len(holds) > 0:
				h := holds[0]
				holds = holds[1:]
				if n > h.amount {
					return modelCall{false, "void", []any{h.key}, "true"}
				}
				balance[h.from] -= n
				balance[h.to] += n
				s = modelCall{false, "capture", []any{h.key, n}, fmt.Sprint(balance[h.from], balance[h.to])}
			case op < 12:
				return modelCall{true, "available", []any{from}, fmt.Sprint(available(from))}
			default:
				return modelCall{true, "sum", nil, fmt.Sprint(total, 3)}
			}
			earlierCalls[key] = s
			return s
		}
	})
}

func TestRateLimiterModel(t *testing.T) {
	effort.Long(t)
	compareWithModel(t, "ratelimiter", func(rng *rand.Rand, r *rig) func() modelCall {
		// The rate and the burst size are exactly representable as floats, so the model need not
		// reproduce rounding errors.
		const rate, burst = 0.5, 4
		r.call("ratelimiter", "define", "r", rate, burst)
		tokens, updatedAt := map[string]float64{}, map[string]int64{}
		return func() modelCall {
			key, n := string(rune('a'+rng.Intn(3))), float64(1+rng.Intn(4))
			have := float64(burst)
			if _, ok := tokens[key]; ok {
				have = min(burst, tokens[key]+(float64(r.clock)/1000-float64(updatedAt[key])/1000)*rate)
			}
			if rng.Intn(3) == 0 {
				return modelCall{true, "left", []any{"r", key}, fmt.Sprintf("%.14g 0.5 4", max(0, have))}
			}
			if have < n {
				args, seconds := []any{"r", key, n}, (n-have)/rate
				patience := float64(rng.Intn(12))
				if rng.Intn(2) == 0 {
					args = append(args, patience)
					if seconds <= patience {
						tokens[key], updatedAt[key] = have-n, r.clock
					}
				}
				return modelCall{false, "allow", args, fmt.Sprintf("false %.14g", seconds)}
			}
			tokens[key], updatedAt[key] = have-n, r.clock
			return modelCall{false, "allow", []any{"r", key, n}, fmt.Sprintf("true %.14g", have-n)}
		}
	})
}

// The built-in leaderboard object must give the same results as a simple Go model. The object
// stores its players in a B-tree. The test adds and removes enough players that nodes become
// empty and merge, and that the tree shrinks. The first players are stored by version 1 of
// the object, in blocks, and migrated. A new board has no tree.
func TestLeaderboardModel(t *testing.T) {
	effort.Long(t)
	t.Run("a tree", func(t *testing.T) { compareLeaderboard(t, leaderboardVersion1) })
	t.Run("one leaf", func(t *testing.T) { compareLeaderboard(t, script(t, "leaderboard.lua")) })
}

// compareLeaderboard runs the first round with the given script, and the others with the built-in one.
func compareLeaderboard(t *testing.T, firstScript string) {
	r := newRig(t)
	rng := rand.New(rand.NewSource(1))
	r.mustDeploy("leaderboard.lua", firstScript)
	scores := map[string]float64{}
	sorted := func() []string {
		return slices.SortedFunc(maps.Keys(scores), func(a, b string) int {
			return cmp.Or(cmp.Compare(scores[b], scores[a]), cmp.Compare(a, b))
		})
	}
	verify := func(round int) {
		t.Helper()
		order := sorted()
		var want []string
		for _, p := range order {
			want = append(want, fmt.Sprintf("{%s,%.14g}", p, scores[p]))
		}
		if got := show(r.query(command.AppendQuery(nil, "leaderboard", "top", args(100_000)))); got != formatList(want) {
			t.Fatalf("step %d: the order of %d players differs", round, len(order))
		}
		r.expect("the leader", r.exec("return leaderboard.leader"), order[0])
		for range 20 {
			at := rng.Intn(len(order))
			p := order[at]
			page := show(r.query(command.AppendQuery(nil, "leaderboard", "top", args(40, p, scores[p]))))
			if page != formatList(want[at+1:min(at+41, len(want))]) {
				t.Fatalf("step %d: the page after %s differs", round, p)
			}
			rank := 1 + slices.IndexFunc(order, func(o string) bool { return scores[o] == scores[p] })
			want := fmt.Sprintf("%d %.14g", rank, scores[p])
			if got := show(r.query(command.AppendQuery(nil, "leaderboard", "rank", args(p)))); got != want {
				t.Fatalf("step %d: rank of %s: %s, want %s", round, p, got, want)
			}
		}
	}
	score := func() float64 {
		switch rng.Intn(4) {
		case 0:
			return float64(rng.Intn(20) - 10)
		case 1:
			return -math.Exp(rng.Float64()*200 - 100)
		case 2:
			return math.Exp(rng.Float64()*1400 - 700)
		}
		return rng.NormFloat64()
	}
	set := func(p string) []byte {
		scores[p] = score()
		return command.AppendCall(nil, 0, 0, "leaderboard", "set", args(p, scores[p]))
	}
	remove := func(p string) []byte {
		delete(scores, p)
		return command.AppendCall(nil, 0, 0, "leaderboard", "remove", args(p))
	}
	for round := range 7 {
		var cmds [][]byte
		order := sorted()
		switch round {
		case 1, 5: // remove players anywhere
			for range 2000 {
				cmds = append(cmds, remove(fmt.Sprintf("p%d", rng.Intn(3000))))
			}
		case 3: // remove runs of neighbours, including the first and the last, which empties whole subtrees
			for i, p := range slices.Backward(order) {
				if i%300 != 10 {
					cmds = append(cmds, remove(p))
				}
			}
		default:
			for range 3000 {
				cmds = append(cmds, set(fmt.Sprintf("p%d", rng.Intn(3000))))
			}
		}
		for _, res := range r.apply(cmds...) {
			if res.Code != command.CodeOK {
				t.Fatal(show(res))
			}
		}
		if round == 0 {
			r.mustDeploy("leaderboard.lua", script(t, "leaderboard.lua"))
		}
		verify(round)
		r.expect("the players in the tree", r.exec(countLeaderboard), fmt.Sprint(len(scores)))
		r.m = restored(t, r.m)
	}
}

// A small node is joined with the next one just as its last leaf becomes empty. Random changes seldom lead
// there. The leaf would no longer be the last, so it must go.
func TestLeaderboardJoinsANodeWithAnEmptyLeaf(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("leaderboard.lua", script(t, "leaderboard.lua"))
	r.expect("the setup", r.exec(`leaderboard:set("a", 3) leaderboard:set("b", 2) leaderboard:set("c", 1)
local keys, leaves = {}, {}
for key, player in pairs(leaderboard.root.at) do
  keys[player], leaves[player] = key, {count = 1, at = {[key] = player}}
end
leaderboard.height = 2
leaderboard.root.at = {
  [keys.b] = {count = 2, at = {[keys.a] = leaves.a, [keys.b] = leaves.b}},
  ["~"] = {count = 1, at = {["~"] = leaves.c}},
}
return leaderboard:remove("b")`), "2")
	r.expect("the players in the tree", r.exec(countLeaderboard), "2")
}

// countLeaderboard counts the players in the leaderboard's tree, and checks the invariants of its nodes.
const countLeaderboard = `local function count(node, height)
  local players = 0
  for key, child in pairs(node.at) do
    assert(height == 0 or child.count > 0 or not next(node.at, key), "an empty child is not the last")
    players = players + (height == 0 and 1 or count(child, height - 1))
  end
  assert(players == node.count, "a node has a wrong count")
  assert(height == 0 or table.size(node.at) <= 32, "a node is too large")
  return players
end
return count(leaderboard.root, leaderboard.height)`

// leaderboardVersion1 stores players as version 1 of the leaderboard did. Its blocks are smaller, so that
// there are enough for two levels, and one stays empty, as in early releases.
const leaderboardVersion1 = `local Leaderboard = object "leaderboard"
function Leaderboard:init()
  self.scores, self.count = {}, 0
  self.blocks = {["3"] = {count = 0, at = {}}, ["4"] = {count = 0, at = {}}, ["~"] = {count = 0, at = {}}}
end
local function key_of(player, score)
  if score == 0 then return "1" .. ("0"):rep(20) .. player end
  local mantissa, exponent = math.frexp(math.abs(score))
  if score > 0 then return ("0%04d%016d"):format(7999 - exponent, 2 ^ 53 - mantissa * 2 ^ 53) .. player end
  return ("2%04d%016d"):format(exponent + 2000, mantissa * 2 ^ 53) .. player
end
local function put(self, key, player, change)
  local block = self.blocks[key] or select(2, next(self.blocks, key))
  block.at[key], block.count, self.count = player, block.count + change, self.count + change
  if block.count > 80 then
    local half, last = {count = 40, at = {}}, nil
    for _ = 1, 40 do
      last = next(block.at)
      half.at[last], block.at[last] = block.at[last], nil
    end
    self.blocks[last], block.count = half, block.count - 40
  end
end
function Leaderboard.replicated:set(player, score)
  if self.scores[player] then put(self, key_of(player, self.scores[player]), nil, -1) end
  self.scores[player] = score
  put(self, key_of(player, score), player, 1)
end`
