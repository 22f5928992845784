package luatext

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	lua "github.com/yuin/gopher-lua"
)

// randomJSON returns a random value in the format that --json writes.
func randomJSON(rng *rand.Rand, depth int) string {
	kind, items := rng.IntN(5), make([]string, rng.IntN(4))
	if depth == 3 || kind < 2 {
		scalars := []string{
			"true", `""`, `"12"`, `"é\n\u0000"`, `{"$bytes":"AP8="}`, `{"$number":"-inf"}`, "1.5e+300",
			strconv.FormatInt(rng.Int64N(1<<53)<<rng.IntN(10), 10), strconv.FormatFloat(1+rng.Float64(), 'f', -1, 64),
		}
		return scalars[rng.IntN(len(scalars))]
	}
	for i := range items {
		items[i] = randomJSON(rng, depth+1)
		if kind == 2 {
			items[i] = `"` + strconv.Itoa(i) + `":` + items[i]
		}
	}
	if kind == 2 {
		return "{" + strings.Join(items, ",") + "}"
	}
	return "[" + strings.Join(items, ",") + "]"
}

// A value read by --json-args is printed unchanged by --json. A value printed by the REPL
// reads back as the same Lua value.
func TestValuesRoundTrip(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	l := lua.NewState()
	defer l.Close()
	for range 1000 {
		text := randomJSON(rng, 0)
		v, err := ParseJSON(text)
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		sent, _ := Encoder{}.Value(nil, v, "", 0)
		back, _ := Decode(sent)
		if got, err := plainValue(t.Context(), back); string(got) != text {
			t.Fatalf("%s came back as %s (%v)", text, got, err)
		}
		if err := l.DoString("math.huge = 1/0; return " + Format(back)); err != nil {
			t.Fatal(err)
		}
		// Lua writes both an empty array and an empty map as {}, so [] reads back as {}.
		if got, _ := plainValue(t.Context(), l.Get(-1)); string(got) != strings.ReplaceAll(text, "[]", "{}") {
			t.Fatalf("%s is printed as %s, which reads as %s", text, Format(back), got)
		}
		l.Pop(1)
	}
}
