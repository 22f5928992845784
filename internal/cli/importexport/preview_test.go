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

// A survey fills its buffer before it searches for the end of a line, however short the reads are.
func TestSurveyFillsItsBuffer(t *testing.T) {
	input := strings.NewReader("first line\nsecond line\n")
	p := &preview{isCut: true, reopen: func() io.Reader { return iotest.OneByteReader(input) }}
	p.survey(1, 1, &Options{})
	if input.Len() > 0 {
		t.Errorf("the survey has left %d bytes unread, want 0", input.Len())
	}
}
