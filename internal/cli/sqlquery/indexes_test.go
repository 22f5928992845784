package sqlquery

import (
	"context"
	"fmt"
	"slices"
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
		"select count(*)" + either:                          "3000",
		"select x.id" + either + " where x.id % 1500 = 1":   "1;1501",
		"select x.id" + either + " order by 1 desc limit 1": "3000",
		"select y.id" + either + " where x.id = 5":          "5",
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

func TestPagesOfJoinHaveEachRowOnce(t *testing.T) {
	f := newFixture(t, "a", `self.o, self.c = {}, {}
for i = 1, 900 do self.o[i] = {c = i % 200 + 1, cents = i * 7 % 400} end
for i = 1, 200 do self.c[i] = {n = i} end`)
	const join = "select o._key, k._key from a.o o join a.c k on k._key = c or k._key = cents where o._key % 3 = 0"
	const pageRows = 51
	want := strings.Split(f.ask(join), ";")
	slices.Sort(want)
	for _, format := range []string{"%s limit %d offset %d", "select * from (%s limit %d offset %d) order by 1"} {
		var got []string
		for offset := 0; offset < len(want); offset += pageRows {
			f.ask(fmt.Sprintf(format, join, pageRows, offset))
			got = append(got, f.rows...)
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("%s: the pages have %d distinct rows, want %d", format, len(slices.Compact(got)), len(want))
		}
	}
}
