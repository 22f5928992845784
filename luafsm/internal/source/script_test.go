package source

import (
	"strings"
	"testing"
)

// A script can have an error at every token, and each error message needs a column number.
// Script.Column must therefore use an index instead of scanning the tokens on each call, which
// would take quadratic time. To verify that, the test removes the tokens after the first lookups.
func TestColumnLookupUsesAnIndex(t *testing.T) {
	src, f := Scan("t.lua", strings.Repeat("foo() ", 12_000), 1<<20)
	if f != nil {
		t.Fatal(f)
	}
	if a, b, c := src.Column("foo", 1, 0), src.Column("foo", 1, 11_999), src.Column("foo", 1, 12_000); a != 1 || b != 71_995 || c != 1 {
		t.Errorf("columns %d, %d, %d", a, b, c)
	}
	tokens := src.tokens
	src.tokens = nil
	if len(tokens) == 0 || src.Column("foo", 1, 11_999) != 71_995 {
		t.Error("find looks at all tokens again")
	}
}
