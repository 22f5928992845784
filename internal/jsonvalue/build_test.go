package jsonvalue

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
)

// checkLikeEncodingJSON checks that Parse accepts the same text as encoding/json, apart from invalid
// Unicode, and builds the same value. It reports whether the text is valid.
func checkLikeEncodingJSON(t *testing.T, text []byte) bool {
	got, err := Parse(text)
	text = bytes.TrimPrefix(text, []byte("\ufeff"))
	if !json.Valid(text) || notText(text) >= 0 {
		if err == nil || strings.HasPrefix(err.Error(), "JSON at byte") {
			t.Fatalf("%q: got %#v and the error %v, want an error from syntaxError", text, got, err)
		}
		return false
	}
	var want any
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&want); err != nil {
		t.Fatal(err)
	}
	want, wantErr := parser{}.plain(want)
	hasNaN := bytes.Contains(text, []byte("nan"))
	if (err == nil) != (wantErr == nil) || (err == nil && !hasNaN && !reflect.DeepEqual(got, want)) {
		t.Fatalf("%q: got %#v and the error %v, want %#v and %v", text, got, err, want, wantErr)
	}
	return true
}

func randomText(r *rand.Rand, depth int) string {
	scalars := []string{"null", "true", "false", "0", "-1.5E+2", "1e-999", "1e999", "9007199254740992", "9007199254740993",
		`""`, `"inf"`, `"AA=="`, `"é:\n\"\/"`, `"\ud83d\ude00"`}
	keys := []string{`"a"`, `"\u0061"`, `"b"`, `""`, `"$number"`, `"\u0024bytes"`, `"$map"`}
	items := make([]string, r.IntN(4))
	if depth == 3 || r.IntN(3) == 0 {
		return scalars[r.IntN(len(scalars))]
	}
	isObject := r.IntN(2) == 0
	for i := range items {
		items[i] = randomText(r, depth+1)
		if isObject {
			items[i] = keys[r.IntN(len(keys))] + " : " + items[i]
		}
	}
	if isObject {
		return "{" + strings.Join(items, ",") + "}"
	}
	return "[\t" + strings.Join(items, ", ") + "]"
}

func TestParseIsLikeEncodingJSON(t *testing.T) {
	const damage = "{}[]\",:\\0-.eu \x00\xff"
	r := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		text := []byte(randomText(r, 0))
		if !checkLikeEncodingJSON(t, text) {
			t.Fatalf("%s is not valid", text)
		}
		text[r.IntN(len(text))] = damage[r.IntN(len(damage))]
		checkLikeEncodingJSON(t, text)
	}
	for _, depth := range []int{nestingMax, nestingMax + 1} {
		checkLikeEncodingJSON(t, []byte(strings.Repeat("[", depth)+strings.Repeat("]", depth)))
	}
}

func TestFirstRepeatedKey(t *testing.T) {
	for text, want := range map[string]string{
		`{"a":{"a":1},"b":[{"a":1},{"a":2}],"c":"\"a\":"}`: "none",
		`{"":1,"":2}`:                       "",
		`[{"x":1,"\u0078":2}]`:              "x",
		`{"a":1,"a":{"b":1,"b":2}}`:         "a",
		`{"a":{"b":1,"b":2},"a":1}`:         "b",
		`{"$bytes":"AA==","$bytes":"AQ=="}`: "$bytes",
	} {
		d, err := ParseDocument([]byte(text))
		got := "none"
		if d.RepeatedKey != nil {
			got = *d.RepeatedKey
		}
		if err != nil || got != want {
			t.Errorf("%s: got the key %q and the error %v, want %q", text, got, err, want)
		}
	}
}
