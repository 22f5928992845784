package jsonvalue

import (
	"encoding/json"
	"math"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
)

// encoded returns the MessagePack encoding of a Go value, as a client would send it to the cluster.
func encoded(t *testing.T, v any) []byte {
	t.Helper()
	b, err := client.EncodeArgs(v)
	if err != nil {
		t.Fatal(err)
	}
	return b[1:] // drops the header of the list that wraps the value
}

func TestValues(t *testing.T) {
	for _, c := range []struct {
		value any
		json  string
	}{
		{nil, `null`}, {true, `true`}, {5, `5`}, {-0.5, `-0.5`}, {0.1, `0.1`},
		{1e15, `1000000000000000`}, {1 << 53, `9007199254740992`}, {1 << 60, `1152921504606846976`}, {1e20, `100000000000000000000`}, {1e21, `1e+21`}, {1.5e300, `1.5e+300`},
		{1e-6, `0.000001`}, {1e-7, `1e-7`}, {1.5e-10, `1.5e-10`},
		{math.NaN(), `{"$number":"nan"}`}, {math.Inf(1), `{"$number":"inf"}`}, {math.Inf(-1), `{"$number":"-inf"}`},
		{"a \"b\" \\ \n\t\r\x01 <é>", `"a \"b\" \\ \n\t\r\u0001 <é>"`},
		{"\x00\x01\xff", `{"$bytes":"AAH/"}`},
		{[]any{1, "a", nil, []any{2}}, `[1,"a",null,[2]]`},
		{[]any{}, `[]`}, {map[string]any{}, `{}`}, {map[string]any{"b": 1, "a": map[string]any{"c": true}}, `{"a":{"c":true},"b":1}`},
		{map[any]any{3: "x", true: "y", 0.5: "z"}, `{"true":"y","0.5":"z","3":"x"}`},
		{map[any]any{math.Inf(1): 1}, `{"inf":1}`},
		{map[any]any{3: "number", "3": "text"}, `{"$map":[[3,"number"],["3","text"]]}`},
		{map[any]any{"\xff": 1}, `{"$map":[[{"$bytes":"/w=="},1]]}`},
		{map[string]any{"$number": "nan"}, `{"$map":[["$number","nan"]]}`},
		{map[string]any{"$map": 1, "other": 2}, `{"$map":1,"other":2}`},
	} {
		b, err := Append(nil, encoded(t, c.value))
		if err != nil || string(b) != c.json {
			t.Errorf("%#v: %s, %v, want %s", c.value, b, err, c.json)
		}
		if !json.Valid(b) {
			t.Errorf("%s is no JSON", b)
		}
		// A map with non-string keys may be written as a plain JSON object, which turns its keys
		// into strings. Skip the round trip for such maps. Every other value must give the same
		// JSON after it is parsed and written again.
		if m, ok := c.value.(map[any]any); ok && !strings.Contains(c.json, "$map") && len(m) > 0 {
			continue
		}
		back, err := Parse(b)
		if err != nil {
			t.Errorf("%s: %v", b, err)
			continue
		}
		if again, err := Append(nil, encoded(t, back)); err != nil || string(again) != c.json {
			t.Errorf("%s read and written again: %s, %v", b, again, err)
		}
	}
}

func TestStrict(t *testing.T) {
	for _, c := range []struct {
		value any
		want  string
	}{
		{[]any{1, map[string]any{"a": "b"}}, ""}, {map[any]any{5: 1}, ""},
		{[]any{math.Inf(-1)}, "-inf can't be"}, {"\xff", "not UTF-8 can't be"}, {map[any]any{3: 1, "3": 2}, "these keys can't be"},
	} {
		b, err := AppendStrict(nil, encoded(t, c.value))
		if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%#v: %s, %v, want %q", c.value, b, err, c.want)
		}
	}
}

func TestParseRefuses(t *testing.T) {
	for text, want := range map[string]string{
		``: "end of input", `[1`: "end of input", `[1] 2`: "after the value", `{"a":nope}`: "invalid character",
		`1234567890123456789`: "can't hold", `76561198000000020`: "can't hold", `1e999`: "out of range",
		`{"$map":[["a",1],[{"$bytes":"YQ=="},2]]}`: "duplicate key", "\xff\xfe1\x00": "not UTF-8",
		`{"$number":"five"}`: "$number: expected", `{"$number":[1]}`: "$number: expected", `{"$bytes":"?"}`: "base64", `{"$bytes":{}}`: "base64",
		`{"$map":5}`: "array of", `{"$map":[[1]]}`: "array of", `{"$map":[[[1],2]]}`: "a key must be", `{"$map":[[{"$number":"nan"},2]]}`: "a key must be",
		strings.Repeat("[", 20000): "depth",
		"[\"a\xffb\"]":             "byte 3 is not UTF-8", "\"\xc3\\": "not UTF-8",
		`"\\\ud83d"`: "byte 3 is not", `"\ude00\ud83d"`: "byte 1", `"\ud83d\n"`: "byte 1", `"\`: "end of input", `"\u`: "end of input", `"\ud83`: "end of input",
	} {
		if v, err := Parse([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40s: %v, %v, want %q", text, v, err, want)
		}
	}
}

// Some characters, such as emoji, are escaped in JSON as a UTF-16 surrogate pair. Such a pair must
// decode to one character, the same as when the character is written literally.
func TestParseText(t *testing.T) {
	for text, want := range map[string]string{
		`"\ud83d\ude00"`: "\U0001F600", `"\uD83D\uDE00\ud83d\ude00"`: "\U0001F600\U0001F600", "\"\U0001F600\"": "\U0001F600",
		`"\\ud83d"`: `\ud83d`, `"\u00e4\ufffd"`: "\u00e4\ufffd",
	} {
		if v, err := Parse([]byte(text)); v != want {
			t.Errorf("%s: %q, %v", text, v, err)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, s := range []string{`{"$map":[[1,2]]}`, `[1,2.5,"a",null,{"a":{"$bytes":"AA=="}}]`, `["\ud83d\ude00\n"]`} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, text string) {
		checkLikeEncodingJSON(t, []byte(text))
		v, err := Parse([]byte(text))
		if err != nil {
			return
		}
		args, err := client.EncodeArgs(v)
		if err != nil {
			return
		}
		b, err := Append(nil, args[1:])
		if err != nil || !json.Valid(b) {
			t.Fatalf("%q: %s, %v", text, b, err)
		}
	})
}
