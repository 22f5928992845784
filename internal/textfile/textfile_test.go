package textfile

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestAllWaysToDecodeAgree(t *testing.T) {
	for in, want := range map[string]string{
		"":          "",
		"1":         "1",
		"[\"é\"]\n": "[\"é\"]\n",
		bom:         "",
		bom + "[1]": "[1]",
		"a" + bom:   "a" + bom,
		// U+FF21 starts with the same byte as the byte order mark, but must not be removed.
		"\xef\xbc\xa1":                     "\xef\xbc\xa1",
		"\xff\xfe\xe9\x00\x3d\xd8\x00\xde": "é😀",
		"\xfe\xff\x00[\x00]":               "[]",
		// Other encodings stay invalid, so that a parser refuses them.
		"K\xf6ln":       "K\xf6ln",
		bom + "K\xf6ln": "K\xf6ln",
	} {
		if got, err := Clean([]byte(in)); string(got) != want || err != nil {
			t.Errorf("Clean(%q) = %q, %v; want %q", in, got, err, want)
		}
		if got, err := io.ReadAll(NewReader(iotest.OneByteReader(strings.NewReader(in)))); string(got) != want || err != nil {
			t.Errorf("NewReader(%q) reads %q, %v; want %q", in, got, err, want)
		}
		var got strings.Builder
		w := NewWriter(&got)
		if _, err := io.Copy(w, iotest.OneByteReader(strings.NewReader(in))); err != nil {
			t.Fatal(err)
		}
		if err := w.Close(); got.String() != want || err != nil {
			t.Errorf("NewWriter writes %q, %v for %q; want %q", got.String(), err, in, want)
		}
	}
}
