package client

import (
	"bytes"
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"
)

func TestDurationNeedsAUnit(t *testing.T) {
	second := time.Second
	for _, arg := range []any{second, &second, []any{second}, map[string]any{"ttl": second}, []time.Duration{second}, map[string]time.Duration{"ttl": second}} {
		if _, err := appendArgs(nil, []any{arg}); CodeOf(err) != CodeBadArgument || !strings.Contains(err.Error(), "pass d.Seconds()") {
			t.Errorf("%#v: got %v, want a refusal", arg, err)
		}
	}
	for _, arg := range []any{second.Seconds(), int64(second), struct{ Pause *time.Duration }{}, (*time.Duration)(nil), nil} {
		if _, err := appendArgs(nil, []any{arg}); err != nil {
			t.Errorf("%#v: %v", arg, err)
		}
	}
}

// Each tag that the refusal prints sends the duration in its unit, under the same key.
func TestDurationInAStructNeedsATag(t *testing.T) {
	type untagged struct {
		Delay time.Duration `json:"delay,omitempty"`
	}
	_, err := EncodeArgs(untagged{time.Second})
	tags := regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(fmt.Sprint(err), -1)
	if CodeOf(err) != CodeBadArgument || len(tags) != 2 {
		t.Fatalf("got %v, want a refusal with two tags", err)
	}
	for i, number := range []int64{1, 1e9} {
		tagged := reflect.New(reflect.StructOf([]reflect.StructField{{Name: "Delay", Type: durationType, Tag: reflect.StructTag(tags[i][1])}})).Elem()
		tagged.Field(0).SetInt(int64(time.Second))
		got, err := EncodeArgs(tagged.Interface())
		if want, _ := EncodeArgs(map[string]int64{"delay": number}); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s: got %x, %v, want %x", tags[i][1], got, err, want)
		}
	}

	if _, err := EncodeArgs(struct{ Pauses []time.Duration }{[]time.Duration{1}}); CodeOf(err) != CodeBadArgument {
		t.Errorf("a list of durations: got %v, want a refusal", err)
	}
	type stored struct {
		Pauses []time.Duration `syncsh:"Pauses,nanoseconds"`
	}
	if _, err := EncodeArgs(stored{[]time.Duration{1}}); err != nil {
		t.Errorf("a tagged list of durations: %v", err)
	}
}
