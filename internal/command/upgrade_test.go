package command

import (
	"bytes"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
)

func TestUpgrade(t *testing.T) {
	b := AppendUpgrade(nil, 300)
	if v, ok := DecodeUpgrade(b); v != 300 || !ok {
		t.Errorf("%d %v", v, ok)
	}
	d := codec.NewDecoder(b)
	if h, err := DecodeHead(&d); err == nil {
		t.Errorf("a client could propose it: %+v", h)
	}
	for i := range b {
		if _, ok := DecodeUpgrade(b[:i]); ok {
			t.Errorf("cut at %d", i)
		}
	}
	for _, b := range [][]byte{{0x92, 8, 0}, {0x92, 7, 1}, {0x92, 8, 1, 1}, {0x93, 8, 1, 1}, {0x92, 8, 0xcf, 255, 255, 255, 255, 255, 255, 255, 255}} {
		if v, ok := DecodeUpgrade(b); ok {
			t.Errorf("% x: %d", b, v)
		}
	}
}

// AppendBy wraps a command together with the name of the user who sent it, and DecodeBy separates
// the two again. For any other input, DecodeBy reports no user. A client must not be able to pose
// as another user by wrapping a command itself, so DecodeHead rejects wrapped commands.
func TestBy(t *testing.T) {
	call := AppendCall(nil, 0, 0, "counter", "inc", nil)
	b := AppendBy(nil, "anna", call)
	if by, inner := DecodeBy(b); by != (Sender{Login: "anna"}) || !bytes.Equal(inner, call) {
		t.Errorf("%q % x", by, inner)
	}
	for _, c := range append([][]byte{nil, {0x93}, append(bytes.Clone(b), 0), AppendBy(nil, "", call)}, call, AppendTick(nil), AppendUpgrade(nil, 2)) {
		if by, inner := DecodeBy(c); by != (Sender{}) || !bytes.Equal(inner, c) {
			t.Errorf("% x: user %q, % x", c, by, inner)
		}
	}
	for i := range b {
		if by, _ := DecodeBy(b[:i]); by != (Sender{}) {
			t.Errorf("cut at %d: user %q", i, by)
		}
	}
	d := codec.NewDecoder(b)
	if h, err := DecodeHead(&d); err == nil {
		t.Errorf("a client could propose it: %+v", h)
	}
}
