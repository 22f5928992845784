package wire

import (
	"encoding/hex"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
)

// A client of protocol 10 would disconnect at a change that has a form.
func TestChangeFormNeedsProtocol11(t *testing.T) {
	removal := []Change{{Path: codec.AppendInt(codec.AppendArrayLen(nil, 1), 7), Form: codec.KeyedForm}}
	for _, test := range []struct {
		version int
		encoded string
		form    codec.Form
	}{
		{10, "91929107c0", codec.AnyForm},
		{11, "91939107c002", codec.KeyedForm},
	} {
		changes := AppendChanges(nil, removal, test.version)
		if got := hex.EncodeToString(changes); got != test.encoded {
			t.Errorf("protocol %d: got %s, want %s", test.version, got, test.encoded)
		}
		_, _, decoded, err := DecodeChange(AppendChange(nil, 1, 2, changes))
		if err != nil || len(decoded) != 1 || decoded[0].Form != test.form {
			t.Errorf("protocol %d: decoded %v, %v; want the form %d", test.version, decoded, err, test.form)
		}
	}
}
