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

// checkSteps is like check, and also limits the query's instructions.
func (f *fixture) checkSteps(text, want string, stepsMax int) {
	f.t.Helper()
	f.rows = nil
	counter := &stepCounter{Context: f.ctx}
	f.must(Query{Text: text, Source: f.source(), Progress: f}.Run(counter, f))
	if got := strings.Join(f.rows, ";"); got != want || counter.steps > stepsMax {
		f.t.Errorf("%s: got %s in %d steps, want %s in at most %d", text, got, counter.steps, want, stepsMax)
	}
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
		f.checkSteps(text, want, stepsMax)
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

// Unmatched rows stay, 7 differs from '7', and the other uses of the right table still get their indexes.
func TestRightAndFullJoinsStayLinear(t *testing.T) {
	const stepsMax = 2_000_000 // less than one for each pair of rows
	f := newFixture(t, "a", `self.users, self.orders = {}, {}
for i = 1, 1500 do
  self.users[i] = {id = i, boss = i % 50 + 1}
  self.orders[i] = {user = i % 10 == 0 and tostring(i) or i + 100, id = i}
end`)
	const users = " join a.users u on u.id = o.user"
	for text, want := range map[string]string{
		"select count(*), count(user) from a.orders o right" + users:                                                    "1500,1260",
		"select count(*), count(user) from a.orders o full outer" + users:                                               "1740,1500",
		"select u.* from a.orders o full" + users + " order by u.id desc limit 1":                                       "1500,1,1500",
		"select u.id from a.orders o right" + users + " where user is null limit 2":                                     "1;2",
		"select count(*) from a.orders right join a.users using (id)":                                                   "1500",
		"select count(*) from a.users x full join a.users y on y.id = x.boss":                                           "2950",
		"select count(*) from a.orders o right" + users + " or u.id = o.id":                                             "2760",
		"select count(*) from a.users b join a.orders o on o.id = b.id right" + users:                                   "1500",
		"select count(*) from a.orders o right" + users + " join a.users b on b._key = u.boss or b.boss = -u.id":        "1500",
		"select count(*) from a.orders o right" + users + " where exists (select 1 from a.users b where b.boss = u.id)": "50",
	} {
		f.checkSteps(text, want, stepsMax)
	}
}

// Few rows match, but the unmatched ones are joined too. So whatever follows needs an index.
func TestJoinAfterRightJoinStaysLinear(t *testing.T) {
	const stepsMax = 2_000_000 // less than one for each pair of rows
	f := newFixture(t, "a", `self.staff, self.users, self.orders = {{user = 1}, {user = 2}}, {}, {}
for i = 1, 1500 do
  self.users[i] = {id = i, kind = i % 2}
  self.orders[i] = {user = i, seller = i - 1 + i % 2}
end`)
	const totals = "(select user, count(*) n from a.orders group by user)"
	for _, from := range []string{
		"a.staff s right join a.users u on u.id = s.user join a.orders o on o.user = u.id",
		"a.staff s full join a.users u on u.id = s.user left join a.orders o on o.user = u.id",
		"a.staff s full join a.users u on u.id = s.user join a.orders o on o.user = u.id join a.users b on b.id = o.seller and b.kind = 1",
		"(select 1 user) s right join a.users u on u.id = s.user join " + totals + " o on o.user = u.id",
		"(select 1 user) s right join a.users u on u.id = s.user join " + totals + " o on o.user = u.id" +
			" where exists (select 1 from a.orders p where p.user = u.id)",
	} {
		f.checkSteps("select count(o.user) from "+from, "1500", stepsMax)
	}
}
