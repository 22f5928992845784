package wire

import (
	"encoding/hex"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
)

func TestChangeHasItsForm(t *testing.T) {
	removal := Change{Path: codec.AppendInt(codec.AppendArrayLen(nil, 1), 7), Form: codec.KeyedForm}
	changes := AppendChanges(nil, []Change{removal})
	if got, want := hex.EncodeToString(changes), "91939107c002"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	_, _, decoded, err := DecodeChange(AppendChange(nil, 1, 2, changes))
	if err != nil || len(decoded) != 1 || decoded[0].Form != removal.Form {
		t.Errorf("decoded %v, %v; want the form %d", decoded, err, removal.Form)
	}
}
