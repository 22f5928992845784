package sqlquery

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/cli/scan"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// The times are in no order, and some rows have none, like the payments of a ledger's first version. Late rows bring
// a new field, a second spelling of another, a second type, and text where the others have numbers.
const payments = `self.paid = {}
for i = 1, 200 do
  self.paid["k" .. 1000 + i] = {at = i % 11 > 0 and i * 37 % 200 + i % 2 / 2 or nil, cents = i, card = tostring(i % 3), fee = i, due = i, null = i}
end
local late = self.paid.k1190
late.at, late.tag, late.Fee, late.due, self.paid.k1197.card = 500, "late", 1, "soon", 1
self.paid.k1191.at, self.paid.k1192.at, self.paid.k1193.at, self.paid.k1194 = true, 0 / 0, 2 ^ 53, {}`

// A pager gives a fixture's queries small pages, and counts their rows.
type pager struct {
	*fixture
	received int
	// change, if set, may alter a page query, or fail it.
	change func(*command.PageQuery) error
}

func (p *pager) ask(text string) string {
	p.rows, p.received = nil, 0
	source := scan.Source{Post: p.source().Post, Query: func(query []byte, continues bool) (command.Result, error) {
		d := codec.NewDecoder(query)
		if kind, _ := command.DecodeQueryKind(&d); kind != command.Page {
			return p.source().Query(query, continues)
		}
		q, _ := command.DecodePageQuery(&d)
		q.Entries = min(q.Entries, 10)
		if p.change != nil {
			if err := p.change(&q); err != nil {
				return command.Result{}, err
			}
		}
		r, err := p.source().Query(command.AppendPageQuery(nil, q), continues)
		page, _ := command.DecodePage(r.Values)
		p.received += len(page.Entries)
		return r, err
	}}
	fifty := func(string) ([]byte, error) { return codec.AppendInt(nil, 50), nil }
	if err := (Query{Text: text, Source: source, Variable: fifty, Progress: p}).Run(p.ctx, p); err != nil {
		return "! " + err.Error()
	}
	return strings.Join(p.rows, ";")
}

func withoutFilter(q *command.PageQuery) error {
	q.Filter = command.PageFilter{}
	return nil
}

// check compares a query's result with that of a full copy, and reports whether the query has received fewer rows.
func (p *pager) check(text string) (narrowed bool) {
	p.t.Helper()
	full := &pager{fixture: p.fixture, change: withoutFilter}
	want := full.ask(text)
	if got := p.ask(text); got != want {
		p.t.Errorf("%s\n got %.300s\nwant %.300s", text, got, want)
	}
	return p.received < 200
}

func TestRangesEqualTheFullCopy(t *testing.T) {
	p := &pager{fixture: newFixture(t, "o", payments)}
	const sum = "select count(*), sum(cents) from o.paid "
	for text, narrows := range map[string]bool{
		sum + "where at between 50 and 60":                           true,
		sum + "p where p.at >= $n and 60.5 > at and cents > 20;":     true,
		sum + "as p where (at > 101 / 2 and at <= 60) group by card": true,
		sum + "where at = 1":                                             true,
		sum + "where at >= 9007199254740993":                             true,
		sum + "where at < unixepoch('1970-01-01 00:01') - 30":            true,
		sum + "where at > 190 and due > 5":                               false, // an error
		"select tag, * from o.paid where at < 9":                         true,
		sum + "where not 1 < at and 9 > tag":                             false, // an error, though only a row without a tag reaches the comparison
		sum + "where at < 60 and card = 1":                               false, // only a row outside the range makes it valid
		"select cents + 90 as fee from o.paid where fee > 190":           false, // the alias, since the field has two spellings
		sum + "where at < 9 and cents > 1 or at > 190":                   false,
		sum + "where not at < 190":                                       false,
		sum + "where cents between 0 and at < 9":                         false,
		sum + "where case when 1 and at < 9 and 1 then 0 else 1 end":     false,
		sum + "where at < 9 is false":                                    false,
		sum + "where at > '190'":                                         false,
		sum + "where at > 190 and cents > (select avg(at) from paid)":    false,
		sum + "p join o.paid q using (card) where p.at > 190":            false,
		sum + "where at > 190 union all " + sum:                          false,
		"select sum(cents) filter (where at > 190), sum(at) from o.paid": false,
	} {
		if got := p.check(text); got != narrows {
			t.Errorf("%s received %d rows", text, p.received)
		}
	}
	random := rand.New(rand.NewPCG(1+uint64(effort.FirstSeed()), 2))
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	comparison := func() string {
		column, value := pick("at", "at", "cents", `"null"`, "null", "tag", "_key"), pick("1", "50", "150.5", "$n * 3", "-1", "null")
		operator := pick(" < ", " <= ", " = ", " >= ", " > ", " <> ")
		return pick("", "", "", "not ") + pick(column+operator+value, value+operator+column, column+pick(" ", " not ")+"between 20 and "+value)
	}
	for range effort.Pick(20, 60, 3000) {
		p.check(sum + "where " + comparison() + pick(" and ", " and ", " or ", " is ") + comparison())
	}
}

// If 'now' moved on during the copy, SQLite would ask for rows that the node has passed over.
func TestRangeKeepsItsNow(t *testing.T) {
	conn, err := open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	const text = "select 1 from o.paid where at between unixepoch('now') - 180 and unixepoch('now') limit 1"
	d := &database{Query: Query{Text: text}, tokens: tokenize(text), conn: conn}
	d.findRanges()
	if len(d.ranges) != 2 {
		t.Fatalf("got the ranges %v, want two", d.ranges)
	}
	now := int64(d.ranges[0].Most)
	if want := fmt.Sprintf("select 1 from o.paid where at between (%d) and (%d) limit 1", now-180, now); d.Text != want || d.ranges[1].Least != float64(now-180) {
		t.Errorf("got %q with %v, want %q", d.Text, d.ranges, want)
	}
}
