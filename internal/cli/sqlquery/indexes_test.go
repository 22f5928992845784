package sqlquery

import (
	"context"
	"strings"
	"testing"
)

// A stepCounter counts SQLite's instructions, as a probation does.
type stepCounter struct {
	context.Context
	steps int
}

func (c *stepCounter) Err() error {
	c.steps += checkSteps
	return nil
}

func TestJoinsStayLinear(t *testing.T) {
	const stepsMax = 8_000_000 // less than one for each pair of rows
	f := newFixture(t, "a", "self.t = {} for i = 1, 3000 do self.t[i] = {id = i, up = i, kind = i % 2} end")
	const either = " from a.t x join a.t y on y.id = x.id or y.up = x.id"
	for text, want := range map[string]string{
		"select count(*)" + either:                        "3000",
		"select x.id" + either + " where x.id % 1500 = 1": "1;1501",
		"select y.id" + either + " where x.id = 5":        "5",
		"select count(*) / n" + either + ", (select sum(kind) n from a.t) where x.kind in (0, 1) group by x.kind":        "1;1",
		"select count(*) from a.t x join a.t y on y.id = x.id join a.t z on z.id = y.up where x.kind = 1 and z.kind = 1": "1500",
	} {
		f.rows = nil
		counter := &stepCounter{Context: f.ctx}
		f.must(Query{Text: text, Source: f.source(), Progress: f}.Run(counter, f))
		if got := strings.Join(f.rows, ";"); got != want || counter.steps > stepsMax {
			t.Errorf("%s: got %s in %d steps, want %s in at most %d", text, got, counter.steps, want, stepsMax)
		}
	}
}
