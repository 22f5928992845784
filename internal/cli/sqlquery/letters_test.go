package sqlquery

import (
	"context"
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/ncruces/go-sqlite3"
)

func TestCaseOfAllLetters(t *testing.T) {
	f := newFixture(t, "a", "self.t = {}")
	for query, want := range map[string]string{
		"lower('ÉCOLE Ω'), upper('école ω'), hex(lower(x'41ff'))":                    `"école ω","ÉCOLE Ω","61FF"`,
		"'École' like 'é_O%', 'a' like '.', 'a' || char(10) like 'a_'":               "1,0,1",
		"'50%' like '50!%' escape '!', '5' like '5!' escape '!', '' like ''":         "1,0,1",
		"null like '%', lower(null), fold(null)":                                     "null,null,null",
		"fold('Straße') = fold('STRASSE'), 'ΟΔΟΣ' = 'οδος' collate nocase":           "1,1",
		"'_' < 'A' collate nocase, 'a' < 'AB' collate nocase, 'É' = 'é', 12 like 12": "1,1,0,1",
	} {
		f.check("select "+query, want)
	}
}

// Where case matters only in ASCII, like agrees with SQLite's own.
func TestLikeAgreesWithSQLite(t *testing.T) {
	conn, err := sqlite3.OpenContext(context.Background(), ":memory:")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	stmt, _, err := conn.Prepare("select ? like ? escape ?")
	if err != nil {
		t.Fatal(err)
	}
	defer stmt.Close()
	r := rand.New(rand.NewPCG(1, 2))
	letters := []rune("aaAé%%_!")
	word := func() string {
		runes := make([]rune, r.IntN(6))
		for i := range runes {
			runes[i] = letters[r.IntN(len(letters))]
		}
		return string(runes)
	}
	for range 20_000 {
		text := word()
		pattern := word()
		escape := rune("!!#%_"[r.IntN(5)])
		err := errors.Join(stmt.Reset(), stmt.BindText(1, text), stmt.BindText(2, pattern), stmt.BindText(3, string(escape)))
		if err != nil || !stmt.Step() {
			t.Fatal(err, stmt.Err())
		}
		if got, want := isLike([]byte(text), pattern, escape), stmt.ColumnBool(0); got != want {
			t.Fatalf("%q like %q escape %q: got %v, want %v", text, pattern, escape, got, want)
		}
	}
}
