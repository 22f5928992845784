package wire

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func FuzzDecodeReply(f *testing.F) { fuzzForms(f, "reply") }

func FuzzDecodeWatch(f *testing.F) {
	fuzzForms(f, "watch", "watch-options", "page", "progress", "change", "event", "replay", "watch-end", "alive")
}

func FuzzDecodeHello(f *testing.F) {
	fuzzForms(f, "hello", "welcome", "refuse", "peer-hello", "peer-welcome")
}

// fuzzForms passes each fuzz input to the decoders for the named kinds of frame. No decoder may
// panic or modify its input. If a decoder accepts the input, then encoding and decoding the
// resulting value must give the same value again.
func fuzzForms(f *testing.F, names ...string) {
	chosen := slices.DeleteFunc(forms(), func(form form) bool { return !slices.Contains(names, form.name) })
	if len(chosen) != len(names) {
		f.Fatalf("found only %d of the forms %q", len(chosen), names)
	}
	for _, form := range chosen {
		for seed := range uint64(8) {
			f.Add(form.append(nil, form.make(rand.New(rand.NewPCG(seed, 9)))))
		}
	}
	f.Fuzz(func(t *testing.T, frame []byte) {
		for _, form := range chosen {
			input := slices.Clone(frame)
			v, err := form.decode(input)
			if !slices.Equal(input, frame) {
				t.Fatalf("%s: the decoder modified its input", form.name)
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
			if again, err := form.decode(form.append(nil, v)); err != nil || !deepEqual(again, v) {
				t.Fatalf("%s: %+v came back as %+v, %v", form.name, v, again, err)
			}
		}
	})
}
