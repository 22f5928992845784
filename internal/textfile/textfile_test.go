package textfile

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestCleanAndNewReaderAgree(t *testing.T) {
	for _, c := range []struct {
		in, want string
		err      error
	}{
		{"", "", nil},
		{"1", "1", nil},
		{"[\"é\"]\n", "[\"é\"]\n", nil},
		{bom, "", nil},
		{bom + "[1]", "[1]", nil},
		{"a" + bom, "a" + bom, nil},
		// U+FF21 starts with the same byte as the byte order mark, but must not be removed.
		{"\xef\xbc\xa1", "\xef\xbc\xa1", nil},
		{"\xff\xfe[\x00]\x00", "", ErrUTF16},
		{"\xfe\xff\x00[\x00]", "", ErrUTF16},
		{"[\x00]\x00", "", ErrUTF16},
		{"\x00[\x00]", "", ErrUTF16},
		{"\xff\xfe\x00\x00[\x00\x00\x00", "", ErrUTF32},
		{"\x1f\x8b\x08\x00", "", ErrGzip},
	} {
		if got, err := Clean([]byte(c.in)); string(got) != c.want || !errors.Is(err, c.err) {
			t.Errorf("Clean(%q) = %q, %v; want %q, %v", c.in, got, err, c.want, c.err)
		}
		var got []byte
		r, err := NewReader(strings.NewReader(c.in))
		if err == nil {
			got, err = io.ReadAll(r)
		}
		if string(got) != c.want || !errors.Is(err, c.err) {
			t.Errorf("NewReader(%q) reads %q, %v; want %q, %v", c.in, got, err, c.want, c.err)
		}
	}
}

func TestNewReaderOnSlowInput(t *testing.T) {
	r, err := NewReader(iotest.OneByteReader(strings.NewReader(bom + "ab")))
	if err != nil {
		t.Fatal(err)
	}
	if got, _ := io.ReadAll(r); string(got) != "ab" {
		t.Errorf("a mark that arrives byte by byte: read %q", got)
	}
	stalled := io.MultiReader(strings.NewReader("\n"), iotest.ErrReader(errors.New("would block")))
	if _, err := NewReader(stalled); err != nil {
		t.Errorf("a short first line: %v", err)
	}
}
