package persist

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

// A divergence is recorded even if the file is corrupt, and the corruption is still reported.
func TestRecordDivergenceAfterCorruption(t *testing.T) {
	for name, content := range map[string]string{
		"truncated": "5", "garbage": "x\n", "reversed": "9 5\n", "too large": strings.Repeat("x", noteBytesMax+1),
	} {
		fs := NewMemFS()
		d, v := newHistoryMember(t, fs, Options{}).d, Divergence{From: 14, To: 40}
		if err := errors.Join(d.WriteNote("diverged", []byte(content)), d.RecordDivergence(v)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		past, err := OpenPast("n", fs)
		if err != nil {
			t.Fatal(err)
		}
		if list, err := past.Divergences(); !slices.Equal(list, []Divergence{v}) || !errors.Is(err, ErrDamage) {
			t.Errorf("%s: %v, %v", name, list, err)
		}
	}
}
