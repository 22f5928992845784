package records

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

// addRecord adds a record in Lua notation to a search.
func addRecord(t testing.TB, s *Search, key int, record string) {
	t.Helper()
	value, err := luatext.ParseValue(record)
	if err != nil {
		t.Fatal(err)
	}
	s.add(Match{Key: codec.AppendInt(nil, int64(key)), Value: value}, value)
}

func TestFilterSeesOnlyItsRecord(t *testing.T) {
	const record = `{type = "order", total = 7, tags = {"a", "b"}, string = "Ann Lee", ["a b"] = true}`
	const overspent = "at key 1: the expression takes too much time or memory for one record"
	for filter, want := range map[string]string{
		`type == "order" and type(total) == "number"`:             "match",
		`string.find(string, "Lee") and string:lower() < "b"`:     "match",
		`#tags == 2 and tags[2] == "b" and VALUE["a b"]`:          "match",
		`KEY == 1 and math.floor(total / 2) == 3 and now() > 1e9`: "match",
		`({order = true})[type] and total .. "" == "7"`:           "match",
		`os or io or _G or require or shop or math`:               "none",
		`missing > 5`:    "at key 1: attempt to compare number with nil (field 'missing')",
		`("x"):rep(1e9)`: overspent,
		`("a"):rep(40):find(("a*"):rep(40) .. "b")`: overspent,
		`os.execute("true")`:                        "can't call that function",
		`shop:ship(1)`:                              "can't call that function",
		`loadstring("x = 1")()`:                     "can't call that function",
		`(function() while true do end end)()`:      "can't call that function",
		`string:gsub(".", function() x = 1 end)`:    "can't define a function",
		`{[function() end] = 1}`:                    "can't define a function",
		`total = 7`:                                 "is not a Lua expression",
		`true, os.exit()`:                           "is not a Lua expression",
		`KEY == 9007199254740993`:                   "invalid filter",
		strings.Repeat("not ", 2000) + "true":       "is longer than",
	} {
		got := "none"
		if s, err := NewSearch(t.Context(), Criteria{Filter: filter}, 0, 0); err != nil {
			got = err.Error()
		} else {
			addRecord(t, s, 1, record)
			if s.Result().Matched == 1 {
				got = "match"
			} else if s.Result().Failed == 1 {
				got = s.Result().FirstError
			}
		}
		if !strings.Contains(got, want) {
			t.Errorf("%.60s: got %q, want %q", filter, got, want)
		}
	}
}

// Whatever the limits, a search holds little, and what it keeps is the beginning of the whole result.
func TestSearchKeepsTheFirstMatches(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 100 {
		c := Criteria{Filter: "n ~= 3", Sort: []string{"", "n"}[random.IntN(2)], Descending: random.IntN(2) == 0}
		limit, bytesMax := 1+random.IntN(20), 100+random.IntN(1000)
		all, _ := NewSearch(t.Context(), c, 0, 0)
		first, _ := NewSearch(t.Context(), c, limit, bytesMax)
		for key := range 100 {
			n := []string{"nil", `"text"`, fmt.Sprint(random.IntN(9))}[min(random.IntN(9), 2)]
			record := fmt.Sprintf("{n = %s, pad = %q}", n, strings.Repeat("x", random.IntN(80)))
			addRecord(t, all, key, record)
			addRecord(t, first, key, record)
			if held := len(first.result.Matches); held > 2*limit || first.bytes > 2*bytesMax {
				t.Fatalf("holds %d matches in %d bytes, with the limits %d and %d", held, first.bytes, limit, bytesMax)
			}
		}
		got, want := first.Result(), all.Result()
		sameKey := func(a, b *Match) bool { return slices.Equal(a.Key, b.Key) }
		if got.Matched != want.Matched || len(got.Matches) == 0 || !slices.EqualFunc(got.Matches, want.Matches[:len(got.Matches)], sameKey) {
			t.Fatalf("%+v with the limits %d and %d: the matches are not the first of the whole result", c, limit, bytesMax)
		}
	}
}
