package importexport

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestFillingReaderJoinsShortReads(t *testing.T) {
	r := fillingReader{iotest.OneByteReader(strings.NewReader("abcde"))}
	buffer := make([]byte, 3)
	if n, err := r.Read(buffer); string(buffer[:n]) != "abc" || err != nil {
		t.Errorf("got %q (%v), want abc", buffer[:n], err)
	}
	if n, err := r.Read(buffer); string(buffer[:n]) != "de" || err != io.EOF {
		t.Errorf("got %q (%v), want de and the end", buffer[:n], err)
	}
}
