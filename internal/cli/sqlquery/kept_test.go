package sqlquery

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// parcels has two tables of several pages. Some fields, spellings and kinds of row appear only after the first.
const parcels = `self.cities, self.odd, self.rows = {c0 = {land = "a"}, c1 = {land = "b"}}, {}, {}
for i = 1, 300 do
  self.rows[i] = {n = i % 7, city = "c" .. i % 3, tags = {i % 2}, pad = ("x"):rep(2000), late = i > 280 and i or nil}
  self.odd[i] = i == 290 and 5 or {n = i, N = i == 280 and 1 or nil, m = i % 5, pad = ("x"):rep(2000)}
end`

// asker returns a function that gives a query's columns and rows, or its error, and how many later pages it has read.
// If sendsWhole is set, the node omits no fields.
func (f *fixture) asker(k *keeper, sendsWhole bool) func(text string) (string, int) {
	f.t.Cleanup(k.discard)
	return func(text string) (_ string, laterPages int) {
		source := f.source()
		source.Query = func(query []byte, continues bool) (command.Result, error) {
			if sendsWhole {
				query = wiretest.WithoutOmit(query)
			}
			laterPages += min(len(pageQuery(query).Key), 1)
			return f.source().Query(query, continues)
		}
		var r records
		err := Query{Text: text, Source: source, Progress: f, keeper: k}.Run(f.ctx, &r)
		return fmt.Sprint(r, err), laterPages
	}
}

// Neither omitted fields nor kept copies change an answer or an error, whatever was asked or written before.
func TestFastCopiesChangeNoAnswer(t *testing.T) {
	f := newFixture(t, "o", parcels)
	f.must(f.client.Create(f.ctx, "p", "o"))
	slow := f.asker(nil, true)
	fast := f.asker(new(keeper), false)
	groups := [][]string{
		{"select city, sum(n) from o.rows group by 1", "select sum(n) from o.rows", "select sum(late), max(n) from o.rows", "select sum(citi) from o.rows",
			"select count(*) from o.rows where n = 3", "select max(_key) from o.rows", "select sum(n) from rows", "select count(*) from o.rows",
			`select count(*) from o."rows of rows"`, "select max(_object) from o.rows", "select count(*) from o.rows where city > 5"},
		{"select * from o.rows where _key > 298", "select sum(tags ->> 0) from o.rows", "select max(_value ->> 'n') from o.rows", "select 1"},
		{"select * from o.odd where m = 4 and _key > 290", "select sum(m) from o.odd", "select sum(n) from o.odd", "select sum(m) from p.odd"},
		{"select land, sum(n) from o.rows join o.cities c on c._key = city group by 1", "select max(land) from o.cities", "select n from o.rows where n > 4 limit 5",
			"select count(*) from o.rows r where exists (select 1 from o.cities c where c._key = r.city and r.n > 2)"},
		{`select _object, sum(n) from "@o".rows group by 1`, `select sum(n) from "@o".rows`},
	}
	random := rand.New(rand.NewPCG(1, 2))
	reused := 0
	compare := func(text string) {
		want, pages := slow(text)
		got, fewer := fast(text)
		if got != want {
			t.Fatalf("%s:\n got %.300s\nwant %.300s", text, got, want)
		}
		if pages > 0 && fewer == 0 {
			reused++
		}
	}
	for range effort.Pick(1, 2, 20) {
		for _, queries := range groups {
			for _, text := range queries {
				compare(queries[0])
				compare(text)
				if random.IntN(2) == 0 {
					f.exec("o.rows[299].n = o.rows[299].n + 1; o.odd[299].m = o.odd[299].m + 1")
				}
				compare(queries[random.IntN(len(queries))])
			}
		}
	}
	if reused < 5 {
		t.Errorf("only %d queries used a kept copy", reused)
	}
}

func TestCopyIsKeptWhileTheStateIsUnchanged(t *testing.T) {
	f := newFixture(t, "o", parcels)
	ask := f.asker(new(keeper), false)
	check := func(text, want string, wantPages int) {
		t.Helper()
		if got, pages := ask(text); !strings.Contains(got, want) || pages != wantPages {
			t.Errorf("%s: got %s after %d later pages, want %q in it after %d", text, got, pages, want, wantPages)
		}
	}
	const text = "select 'is ' || max(late) from o.rows"
	check("select max(n), 'is ' || max(late) from o.rows", "is 300", 1) // the rest fits in one page without pad
	check(text, "is 300", 0)
	check("select max(lat) from o.rows", "did you mean 'late'", 0)
	check("select city from o.rows where _key = 4", "c1", 0)
	check(text, "is 300", 0)
	f.exec("o.rows[300].late = 301") // beyond the first page
	check(text, "is 301", 1)
	f.before = func([]byte) error { return &command.Error{Code: command.CodeDenied, Message: "no longer yours"} }
	check(text, "no longer yours", 0)
}
