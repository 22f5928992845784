package luatoken

import (
	"math/rand/v2"
	"strings"
	"testing"
)

func TestFirst(t *testing.T) {
	for _, c := range []struct {
		want Token
		rest string
	}{
		{Token{}, ""},
		{Token{Space, " \t\r\n", false}, "x"},
		{Token{Comment, "-- it's [[", false}, "\r\nx"},
		{Token{Comment, "--[= x", false}, "\n"},
		{Token{Comment, "---[[ x ]] y", false}, "\n"},
		{Token{LongComment, "--[[ a\nb ]]", false}, " x"},
		{Token{LongComment, "--[=[ ]] ", true}, ""},
		{Token{LongString, "[==[ ]] ]=] ]==]", false}, "]"},
		{Token{LongString, "[[]", true}, ""},
		{Token{String, `"a\"--'\\"`, false}, `"`},
		{Token{String, "'a\\\r\nb'", false}, ""},
		{Token{String, "'a", true}, "\nb'"},
		{Token{String, `"a\`, true}, ""},
		{Token{Number, ".5e-3", false}, "-1"},
		{Token{Number, "0xe", false}, "--x"},
		{Token{Word, "_a1", false}, ".b"},
		{Token{Symbol, "..", false}, "5"},
		{Token{Symbol, "[", false}, "=1"},
		{Token{Symbol, "é", false}, "é"},
	} {
		if got := First(c.want.Text + c.rest); got != c.want {
			t.Errorf("First(%q) = %+v, want %+v", c.want.Text+c.rest, got, c.want)
		}
	}
}

func TestTokensCoverAnyText(t *testing.T) {
	const alphabet = "[[]]==--\"'\\\r\n .0ex+\xc3\xa9"
	random := rand.New(rand.NewPCG(1, 1))
	for range 5000 {
		source := make([]byte, random.IntN(12))
		for i := range source {
			source[i] = alphabet[random.IntN(len(alphabet))]
		}
		var joined strings.Builder
		for offset, token := range All(string(source)) {
			if token.Text == "" || offset != joined.Len() {
				t.Fatalf("%q: got %+v at %d, want a token at %d", source, token, offset, joined.Len())
			}
			joined.WriteString(token.Text)
		}
		if joined.String() != string(source) {
			t.Fatalf("the tokens of %q add up to %q", source, joined.String())
		}
	}
}
