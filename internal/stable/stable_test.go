package stable

import (
	"fmt"
	"hash/crc32"
	"strings"
	"testing"
	"unicode/utf8"
)

// The checksums are those of the standard library's functions in Go 1.26. The text has every character,
// and bytes that are not UTF-8.
func TestResultsAreThoseOfGo126(t *testing.T) {
	var all []byte
	for r := range rune(utf8.MaxRune + 1) {
		all = utf8.AppendRune(all, r)
		if r < 0x1000 {
			all = append(all, byte(r))
		}
	}
	for _, c := range []struct {
		name string
		f    func(string) string
		want uint32
	}{
		{"Quote", Quote[string], 0x00ef7e4b},
		{"QuoteASCII", QuoteASCII, 0x6db4d30f},
		{"QuoteJSON", QuoteJSON, 0x67b63be8},
		{"Fields", func(s string) string { return strings.Join(Fields(s), "|") }, 0xfb1231e2},
	} {
		if got := crc32.ChecksumIEEE([]byte(c.f(string(all)))); got != c.want {
			t.Errorf("%s: got the checksum %#08x, want %#08x", c.name, got, c.want)
		}
	}
}

func Example() {
	fmt.Println(Quote("\U0001f600 is in Unicode 15, but \U0001fae9 is newer"))
	fmt.Println(QuoteJSON("caf\xe9"))
	fmt.Println(Quote(TrimSpace("\u00a0 a b\xff\u3000")))
	// Output:
	// "😀 is in Unicode 15, but \U0001fae9 is newer"
	// "caf\ufffd"
	// "a b\xff"
}
