package importexport

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/scan"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/shell/shelltest"
)

// tallyScript defines the object "tally", which expects to receive the rows 1, 2, 3 and so on, in
// order and once each. If it receives anything else, it sets its field "broken".
const tallyScript = `local T = object "tally"
function T:init() self.n = 0 end
function T.replicated:add(row)
  if row.bad then error("bad row", 0) end
  if row.n ~= self.n + 1 then self.broken = true end
  self.n = row.n
end`

// lossyCluster is a fake cluster that loses, refuses and delays some requests, as happens during a
// failover.
type lossyCluster struct {
	*shelltest.Cluster
	random       *rand.Rand
	delayed      [][]byte
	requestsLeft int // requests until the cluster fails permanently; if negative, it never does

	onRefusal string // the value for Loader.OnRefusal: what to do if the object refuses a row
}

func newLossyCluster(t *testing.T, seed uint64, script string) *lossyCluster {
	c := &lossyCluster{Cluster: shelltest.New(), random: rand.New(rand.NewPCG(seed, 0)), requestsLeft: -1}
	if _, _, err := c.Deploy(context.Background(), []command.Script{{Name: "tally.lua", Source: script}}); err != nil {
		t.Fatal(err)
	}
	return c
}

func (c *lossyCluster) Exec(ctx context.Context, op client.Op, mode client.Mode, payload []byte) (r client.Result, err error) {
	timeout := &command.Error{Code: command.CodeTimeout}
	if head, _, _ := command.Split(payload); head.Kind == command.Open {
		return c.Cluster.Exec(ctx, op, mode, payload)
	}
	if c.requestsLeft == 0 {
		return r, timeout
	}
	// The last five requests before the permanent failure are applied, but their responses are
	// lost.
	if c.requestsLeft--; c.requestsLeft >= 0 && c.requestsLeft < 5 {
		c.Cluster.Exec(ctx, op, mode, payload)
		return r, timeout
	}
	switch c.random.IntN(200) {
	case 0:
		return r, &command.Error{Code: command.CodeNoLeader}
	case 1:
		c.Cluster.Exec(ctx, op, mode, payload)
		return r, timeout
	case 2:
		c.delayed = append(c.delayed, payload)
		return r, timeout
	case 3, 4, 5, 6:
		for _, late := range slices.Backward(c.delayed) {
			c.Cluster.Exec(ctx, op, mode, late)
		}
		c.delayed = nil
	}
	return c.Cluster.Exec(ctx, op, mode, payload)
}

func (c *lossyCluster) Do(op client.Op, mode client.Mode, _ time.Duration, payload []byte, done func(client.Result, error)) {
	done(c.Exec(context.Background(), op, mode, payload))
}

func source(c *shelltest.Cluster) scan.Source {
	query := func(q []byte, _ bool) (command.Result, error) {
		return c.Exec(context.Background(), client.OpQuery, client.Linearizable, q)
	}
	return scan.Source{Query: query, Post: func([]byte) {}}
}

// importRows imports 400 numbered rows, starting at the position "from". If replaceLine is not 0,
// the row on that line is replaced by the given replacement. importRows returns the Loader and the
// final state of the tally object.
func (c *lossyCluster) importRows(t *testing.T, from Position, timeout time.Duration, replaceLine int, replacement string) (*Loader, string, error) {
	lines := make([]string, 400)
	for i := range lines {
		lines[i] = fmt.Sprintf(`{"n":%d}`, i+1)
		if i+1 == replaceLine {
			lines[i] = replacement
		}
	}
	rows, _, err := NewRows(strings.NewReader(strings.Join(lines, "\n")), Options{From: from.Line})
	if err != nil {
		t.Fatal(err)
	}
	l := &Loader{Cluster: c, Object: "tally", Method: "add", Timeout: timeout, OnRefusal: c.onRefusal}
	err = l.Load(context.Background(), rows, from)
	var state strings.Builder
	if err := (&Export{Source: source(c.Cluster), Object: "tally"}).CSV(&state); err != nil {
		t.Fatal(err)
	}
	return l, strings.TrimSpace(strings.TrimPrefix(state.String(), "key,value")), err
}

func TestLoadStopsAtBadRowAndResumes(t *testing.T) {
	for seed := range uint64(10) {
		c, bad := newLossyCluster(t, seed, tallyScript), []string{`{"bad":true}`, `{"n":`}[seed%2]
		l, state, err := c.importRows(t, Position{}, time.Hour, 300, bad)
		var stopped *Stopped
		if !errors.As(err, &stopped) || stopped.Resume != (Position{Line: 300}) || l.Applied != 299 || state != "n,299" {
			t.Fatalf("seed %d: %d rows, state %q, %v", seed, l.Applied, state, err)
		}
		if l, state, err = c.importRows(t, stopped.Resume, time.Hour, 0, ""); err != nil || l.Applied != 101 || state != "n,400" {
			t.Errorf("seed %d, resumed: %d rows, state %q, %v", seed, l.Applied, state, err)
		}
	}
}

func TestLoadResumesAfterUnknownOutcome(t *testing.T) {
	for seed := range uint64(6) {
		c := newLossyCluster(t, seed, tallyScript)
		c.requestsLeft = 200
		_, _, err := c.importRows(t, Position{}, 50*time.Millisecond, 0, "")
		var stopped *Stopped
		if !errors.As(err, &stopped) {
			t.Fatalf("seed %d: %v", seed, err)
		}
		from, err := ParsePosition(stopped.Resume.String())
		if err != nil {
			t.Fatal(err)
		}
		// For even seeds, resume from the position that is printed when an import starts, not from
		// the one printed when it stops. A user has only the former after killing the import with
		// kill -9.
		if seed%2 == 0 && from.Session != 0 {
			from.Line, from.Serial = 1, 1
		}
		c.requestsLeft = -1
		if _, state, err := c.importRows(t, from, time.Hour, 0, ""); err != nil || state != "n,400" {
			t.Errorf("seed %d, from %v: state %q, %v", seed, from, state, err)
		}
	}
}

func TestLoadRefusesPositionOfOtherInput(t *testing.T) {
	c := newLossyCluster(t, 1, `local T = object "tally" function T.replicated:add(row) return true end`)
	var start Position
	load := func(row string, n int, from Position) error {
		rows, _, err := NewRows(strings.NewReader(strings.Repeat(row+"\n", n)), Options{})
		if err != nil {
			t.Fatal(err)
		}
		l := &Loader{Cluster: c, Object: "tally", Method: "add", Timeout: time.Hour, Started: func(p Position, _ bool) { start = p }}
		return l.Load(context.Background(), rows, from)
	}
	const n = 2 * command.SessionWindow
	// The first run stores its starting position in the variable start, and the second run resumes
	// from that position. Both runs import the same rows, so both must succeed.
	for range 2 {
		if err := load(`{"a":1}`, n, start); err != nil {
			t.Fatal(err)
		}
	}
	for _, rows := range []int{10, n + 10} {
		if err := load(`{"b":2}`, rows, start); err == nil || !strings.Contains(err.Error(), "belongs to an import of other rows") {
			t.Errorf("%d other rows: %v", rows, err)
		}
	}
}

// An object refuses a row by returning nil or false. The loader must notice a refusal even if the
// response that contained it was lost. Each row that was sent must be either applied once or
// reported as refused.
func TestLoadStopsAtRefusal(t *testing.T) {
	const script = `local T = object "tally"
function T:init() self.n, self.room = 0, 250 end
function T.replicated:add(row)
  if row.skip or self.n >= self.room then return nil end
  self.n = self.n + 1
  return self.n
end`
	for seed := range uint64(20) {
		c := newLossyCluster(t, seed, script)
		c.onRefusal = RefusalStop
		// For even seeds, every row is valid, but the object refuses all rows after the 250th.
		if seed%2 == 0 {
			l, state, err := c.importRows(t, Position{}, time.Hour, 0, "")
			stopped, _ := errors.AsType[*Stopped](err)
			if !errors.Is(err, ErrRefused) || stopped.Resume != (Position{Line: 251}) || l.Applied != 250 || l.Refused.Count != 0 || !strings.HasPrefix(state, "n,250\n") {
				t.Errorf("seed %d: %d rows, %d refused, state %q, %v", seed, l.Applied, l.Refused.Count, state, err)
			}
			continue
		}
		// For odd seeds, line 100 is refused. The later rows that were already in flight are still
		// applied, as long as the object has room for them.
		l, state, err := c.importRows(t, Position{}, time.Hour, 100, `{"skip":true}`)
		stopped, _ := errors.AsType[*Stopped](err)
		if !errors.Is(err, ErrRefused) || stopped.Line != 100 || !strings.HasPrefix(state, fmt.Sprintf("n,%d\n", l.Applied)) ||
			stopped.Resume != (Position{Line: l.Applied + l.Refused.Count + 1}) || (l.Refused.Count > 0 && !strings.HasPrefix(l.Refused.Lines(1), "100")) {
			t.Errorf("seed %d: %d rows, refused %q, state %q, %+v", seed, l.Applied, l.Refused.Lines(10), state, stopped)
		}
	}
}

func TestLoadCountsEveryRefusal(t *testing.T) {
	const script = `local T = object "tally"
function T.replicated:add(row) return row.n % 2 == 0 and row.n ~= 4 end`
	for seed := range uint64(10) {
		l, _, err := newLossyCluster(t, seed, script).importRows(t, Position{}, time.Hour, 0, "")
		if got := l.Refused.Lines(3); err != nil || l.Applied != 400 || l.Refused.Count != 201 || got != "1, 3-5, 7, ..." {
			t.Errorf("seed %d: %d rows, %d refused in lines %s, %v", seed, l.Applied, l.Refused.Count, got, err)
		}
	}
}
