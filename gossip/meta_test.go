package gossip

import (
	"errors"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/codec"
)

// fullMeta returns a Meta with every field at its limit.
func fullMeta() Meta {
	return Meta{
		ID: math.MaxUint64, Cluster: strings.Repeat("c", 32), Addr: strings.Repeat("a", AddrBytesMax), Expect: ExpectMax,
		Generation: math.MaxUint32, View: strings.Repeat("a", 32), Promise: strings.Repeat("b", 32),
		Observer: true, HasData: true, Full: true, Build: strings.Repeat("b", buildBytesMax), Role: strings.Repeat("r", roleBytesMax),
		Term: math.MaxUint64, Leader: strings.Repeat("l", NameBytesMax), SaveTime: paceMsMax * time.Millisecond,
		Seats: Seats(strings.Repeat("s", seatsMax*seatBytes)), Heard: strings.Repeat("d", 32),
	}
}

func TestMetaRoundTrip(t *testing.T) {
	for _, m := range []Meta{{ID: 1, Addr: "x:1"}, fullMeta()} {
		b, err := m.encode()
		if err != nil {
			t.Fatal(err)
		}
		if len(b) > metaBytesMax {
			t.Errorf("%d bytes, memberlist takes %d", len(b), metaBytesMax)
		}
		got, err := decodeMeta(b)
		if err != nil || got != m {
			t.Errorf("got %+v, %v, want %+v", got, err, m)
		}
	}
}

func TestMetaRefused(t *testing.T) {
	for name, change := range map[string]func(*Meta){
		"no id":           func(m *Meta) { m.ID = 0 },
		"no address":      func(m *Meta) { m.Addr = "" },
		"long address":    func(m *Meta) { m.Addr += "a" },
		"long build":      func(m *Meta) { m.Build += "b" },
		"long role":       func(m *Meta) { m.Role += "r" },
		"long leader":     func(m *Meta) { m.Leader += "l" },
		"escape in role":  func(m *Meta) { m.Role = "\x1b[2J" },
		"short cluster":   func(m *Meta) { m.Cluster = "abcd" },
		"cluster no hex":  func(m *Meta) { m.Cluster = strings.Repeat("x", 32) },
		"view too long":   func(m *Meta) { m.View += "aa" },
		"many seats":      func(m *Meta) { m.Seats += unknownSeat },
		"part of a seat":  func(m *Meta) { m.Seats = "abc" },
		"negative expect": func(m *Meta) { m.Expect = -1 },
		"large expect":    func(m *Meta) { m.Expect = ExpectMax + 1 },
	} {
		m := fullMeta()
		change(&m)
		if _, err := m.encode(); !errors.Is(err, errBadMeta) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

// Arbitrary input is either rejected or decoded to a Meta within the limits.
func TestMetaWithInvalidInput(t *testing.T) {
	m := fullMeta()
	full, err := m.encode()
	if err != nil {
		t.Fatal(err)
	}
	for n := range full {
		if _, err := decodeMeta(full[:n]); !errors.Is(err, errBadMeta) {
			t.Errorf("cut at %d: got %v", n, err)
		}
	}
	for i := range full {
		for _, flip := range []byte{1, 0x80, 0xff} {
			bad := append([]byte(nil), full...)
			bad[i] ^= flip
			if got, err := decodeMeta(bad); err == nil {
				if err := got.check(); err != nil {
					t.Errorf("byte %d: accepted %v", i, err)
				}
			}
		}
	}
	if _, err := decodeMeta(append(full, 0)); !errors.Is(err, errBadMeta) {
		t.Errorf("trailing byte: got %v", err)
	}
	if _, err := decodeMeta(make([]byte, metaBytesMax+1)); !errors.Is(err, errBadMeta) {
		t.Errorf("too long: got %v", err)
	}
}

// A later build with the same protocol version may append values to the metadata, and this build
// must still decode it.
func TestMetaOfLaterBuild(t *testing.T) {
	m := Meta{ID: 7, Addr: "x:1", Leader: "n1"}
	b, err := m.encode()
	if err != nil {
		t.Fatal(err)
	}
	head := len(codec.AppendArrayLen(nil, metaValues))
	later := append(codec.AppendArrayLen(nil, metaValues+2), b[head:]...)
	later = codec.AppendString(codec.AppendUint(later, 5), "news")
	if got, err := decodeMeta(later); err != nil || got != m {
		t.Errorf("got %+v, %v", got, err)
	}
	other := append([]byte(nil), b...)
	other[head] = metaVersion + 1
	if _, err := decodeMeta(other); !errors.Is(err, errBadMeta) {
		t.Errorf("other version: got %v", err)
	}
}

func FuzzDecodeMeta(f *testing.F) {
	m := fullMeta()
	b, _ := m.encode()
	f.Add(b)
	f.Fuzz(func(t *testing.T, b []byte) {
		if m, err := decodeMeta(b); err == nil {
			if _, err := m.encode(); err != nil {
				t.Errorf("accepted %+v, which can't be written: %v", m, err)
			}
		}
	})
}
