package piece

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/raft"
)

// sampleLog returns entries of every kind, from index 11 on.
func sampleLog() []raft.Entry {
	batch := func(clock int64, commands ...[]byte) []byte {
		return command.AppendBatch(nil, command.BatchHead{Clock: clock}, commands...)
	}
	text := bytes.Repeat([]byte("order "), 100)
	return []raft.Entry{
		{Index: 11, Span: 1, Term: 2, Kind: raft.EntryNoop},
		{Index: 14, Span: 3, Term: 2, Kind: raft.EntryBatch, Data: batch(1000, text, text, text)},
		{Index: 16, Span: 2, Term: 2, Kind: raft.EntryBatch, Data: batch(2000, text, text)},
		{Index: 17, Span: 1, Term: 3, Kind: raft.EntryConfig, Data: []byte("members")},
		{Index: 17 + math.MaxUint32, Span: math.MaxUint32, Term: 3, Kind: raft.EntryNoop},
	}
}

func decodeAll(frames []Frame) (entries []raft.Entry, err error) {
	for _, f := range frames {
		more, err := f.Entries(0)
		if err != nil {
			return nil, err
		}
		entries = append(entries, more...)
	}
	return entries, nil
}

func checkEntries(t *testing.T, frames []Frame, want []raft.Entry) {
	t.Helper()
	if got, err := decodeAll(frames); err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("decoded %v, %v; want %v", got, err, want)
	}
}

// Concatenated frames are a piece, whichever compression each has.
func TestRoundTrip(t *testing.T) {
	log := sampleLog()
	shrunk, err := Shrink([]Frame{Encode(log[:2], [16]byte{1})})
	if err != nil {
		t.Fatal(err)
	}
	frames, err := Split(slices.Concat(shrunk[0].Bytes, Encode(log[2:], [16]byte{2}).Bytes))
	if err != nil {
		t.Fatal(err)
	}
	checkEntries(t, frames, log)
	var headers []string
	for _, f := range frames {
		headers = append(headers, fmt.Sprintf("%s %d %d %d %d", f.Bytes[:4], f.After, f.Last, f.Clock, f.Digest[0]))
	}
	if want := []string{"SLZ1 10 14 1000 1", "SLS1 14 4294967312 2000 2"}; !slices.Equal(headers, want) {
		t.Errorf("headers %q, want %q", headers, want)
	}
}

// Truncated bytes are refused, and so are frames that don't follow each other. No changed byte causes a panic.
func TestInvalid(t *testing.T) {
	log := sampleLog()
	fast := Encode(log, [16]byte{})
	small, _ := Shrink([]Frame{fast})
	for _, whole := range [][]byte{fast.Bytes, small[0].Bytes} {
		for i := 1; i < len(whole); i++ {
			if _, err := Split(whole[:i]); !errors.Is(err, ErrInvalid) {
				t.Errorf("the first %d bytes: %v", i, err)
			}
			changed := slices.Clone(whole)
			changed[i] ^= 0x55
			frames, err := Split(changed)
			if err == nil {
				_, err = decodeAll(frames)
			}
			if i < offsetClock && !errors.Is(err, ErrInvalid) {
				t.Errorf("with byte %d of the header changed: %v", i, err)
			}
		}
	}
	if _, err := Split(slices.Concat(Encode(log[:1], [16]byte{}).Bytes, Encode(log[2:], [16]byte{}).Bytes)); !errors.Is(err, ErrInvalid) {
		t.Errorf("frames with a hole between them: %v", err)
	}
}

func TestAfter(t *testing.T) {
	log := sampleLog()
	frames := []Frame{Encode(log[:3], [16]byte{1}), Encode(log[3:], [16]byte{2})}
	for i, e := range log {
		rest, err := After(frames, uint64(e.Index))
		if err != nil {
			t.Fatal(err)
		}
		checkEntries(t, rest, log[i+1:])
	}
	if rest, _ := After(frames, 14); rest[0].Digest != frames[0].Digest {
		t.Errorf("the cut frame has the digest %x, want %x", rest[0].Digest, frames[0].Digest)
	}
	if _, err := After(frames, 13); !errors.Is(err, ErrDisagree) {
		t.Errorf("within an entry: %v", err)
	}
}

// Runs of the same log agree however they are cut. A difference counts only where they overlap.
func TestAgree(t *testing.T) {
	log := sampleLog()
	own := []Frame{Encode(log[:2], [16]byte{}), Encode(log[2:4], [16]byte{})}
	for from := range log {
		for to := from + 1; to <= len(log); to++ {
			for name, change := range map[string]func(*raft.Entry){
				"nothing": func(*raft.Entry) {},
				"term":    func(e *raft.Entry) { e.Term++ },
				"data":    func(e *raft.Entry) { e.Data = []byte("other") },
			} {
				other := slices.Clone(log[from:to])
				change(&other[len(other)-1])
				var want error
				if name != "nothing" && to <= 4 {
					want = ErrDisagree
				}
				if err := Agree(own, []Frame{Encode(other, [16]byte{})}); err != want {
					t.Errorf("entries %d to %d, with %s changed: %v, want %v", from, to, name, err, want)
				}
			}
		}
	}
}
