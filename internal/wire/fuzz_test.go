package wire

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func FuzzDecodeReply(f *testing.F) { fuzzFrameKinds(f, "reply") }

func FuzzDecodeWatch(f *testing.F) {
	fuzzFrameKinds(f, "watch", "watch-options", "page", "progress", "change", "event", "replay", "watch-end", "alive")
}

func FuzzDecodeHello(f *testing.F) {
	fuzzFrameKinds(f, "hello", "welcome", "refuse", "peer-hello", "peer-welcome")
}

// fuzzFrameKinds passes each fuzz input to the decoders for the named kinds of frame. No decoder
// may panic or modify its input. If a decoder accepts the input, then encoding and decoding the
// resulting value must give the same value again.
func fuzzFrameKinds(f *testing.F, names ...string) {
	chosen := slices.DeleteFunc(frameKinds(), func(kind frameKind) bool { return !slices.Contains(names, kind.name) })
	if len(chosen) != len(names) {
		f.Fatalf("found only %d of the forms %q", len(chosen), names)
	}
	for _, kind := range chosen {
		for seed := range uint64(8) {
			f.Add(kind.append(nil, kind.generate(rand.New(rand.NewPCG(seed, 9)))))
		}
	}
	f.Fuzz(func(t *testing.T, frame []byte) {
		for _, kind := range chosen {
			input := slices.Clone(frame)
			v, err := kind.decode(input)
			if !slices.Equal(input, frame) {
				t.Fatalf("%s: the decoder modified its input", kind.name)
			}
			if err != nil {
				continue
			}
			switch decoded := v.(type) {
			// AppendHello always writes the protocol versions that this build supports. After the
			// round trip, those replace whatever versions the fuzz input had.
			case helloValue:
				v = helloValue{Spoken(), decoded.Name}
			case WatchEnd:
				if decoded.Error() == "" {
					t.Fatalf("%+v has no message", decoded)
				}
			}
			if roundTripped, err := kind.decode(kind.append(nil, v)); err != nil || !deepEqual(roundTripped, v) {
				t.Fatalf("%s: %+v came back as %+v, %v", kind.name, v, roundTripped, err)
			}
		}
	})
}
