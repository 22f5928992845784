package client

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"
)

// Scan and the encoding of structs have no client, but warn too.
func TestStructWarnings(t *testing.T) {
	var got []string
	defer func(before *warner) { typeWarner = before }(typeWarner)
	typeWarner = &warner{report: func(text string) { got = append(got, text) }}
	layouts.Clear()
	row := []any{map[string]any{"user_name": "ann", "balance": int64(5), "line1": "a", "id": int64(1)}}
	scan := func(dst any) {
		t.Helper()
		if err := Scan(row, dst); err != nil {
			t.Fatal(err)
		}
	}
	scan(new(struct{ UserName, Line2, IP, Email string }))
	EncodeArgs(struct {
		A time.Duration  `syncsh:"a,second"`
		B int            `syncsh:"b,seconds"`
		C *time.Duration `syncsh:"c,seconds,omitempty"`
		D int            `json:"d,inline"`
	}{})
	scan(new(struct{}))
	scan(new(time.Time))
	type Base struct{ ID int }
	EncodeArgs(struct {
		Base
		ID int
		A  int `json:"x"`
		B  int `syncsh:"x"`
	}{})
	EncodeArgs(map[string]any{"n": json.Number("12")}, json.RawMessage("{}"), "12", []byte("{}"))
	want := []string{`the option "second"`, `the option "seconds"`, "a table does not set a time.Time", `two fields have the key "x"`,
		"json.Number is sent as a string", "json.RawMessage is sent as a string"}
	if !slices.EqualFunc(got, want, strings.Contains) {
		t.Errorf("got the warnings %q, want %q", got, want)
	}
}
