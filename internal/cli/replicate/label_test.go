package replicate

import "testing"

// A label is replaced wherever it stands in a comment, and the user's text stays as it is.
func TestLabelSharesItsComment(t *testing.T) {
	old, next := label{Source: "shop.orders", Cluster: "a"}.String(), label{Source: "shop.orders", Cluster: "b"}
	const quoting = "Not " + labelPrefix + "{} or " + labelPrefix
	for comment, want := range map[string]string{
		"":                        next.String(),
		old:                       next.String(),
		"Mine.":                   "Mine.\n\n" + next.String(),
		"Mine. " + old + " {too}": "Mine. " + next.String() + " {too}",
		quoting:                   quoting + "\n\n" + next.String(),
	} {
		got := withLabel(comment, next)
		if again := withLabel(got, next); got != want || again != want {
			t.Errorf("%q: got %q and then %q, want %q", comment, got, again, want)
		}
	}
}
