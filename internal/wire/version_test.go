package wire

import (
	"errors"
	"strings"
	"testing"
)

func TestPick(t *testing.T) {
	defer func() { ahead = "" }()
	for _, c := range []struct {
		ahead  string
		theirs Versions
		want   int
	}{
		{"", Versions{12, 12}, 12}, // release 0.19
		{"", Versions{4, Version + 1}, Version},
		{"x", Versions{4, Version + 1}, Version + 1},
		{"", Versions{4, 10}, 0},
		{"", Versions{12, 11}, 0},
	} {
		ahead = c.ahead
		if got, err := Pick(c.theirs); got != c.want || (c.want == 0) != errors.Is(err, ErrVersion) {
			t.Errorf("%v with %v: %d, %v", Spoken(), c.theirs, got, err)
		}
	}
	if _, err := Pick(Versions{3, 3}); !strings.HasPrefix(err.Error(), "local protocol 12, remote 3: no protocol version in common") {
		t.Error(err)
	}
}
