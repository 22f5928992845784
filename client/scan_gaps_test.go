package client

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
)

func TestScanListWithGaps(t *testing.T) {
	var prices []*float64
	err := Scan([]any{map[any]any{int64(1): 2.5, int64(3): int64(4)}}, &prices)
	if want := []*float64{new(2.5), nil, new(4.0)}; err != nil || !reflect.DeepEqual(prices, want) {
		t.Errorf("got %v, %v; want 2.5, nil and 4", prices, err)
	}
	if _, err := EncodeArgs(prices); err != nil {
		t.Errorf("the list can't be sent back: %v", err)
	}
	if err := Scan([]any{map[any]any{int64(2): 2.5}}, new([]float64)); err == nil {
		t.Error("a gap became a zero")
	}

	half := map[any]any{int64(gapsMax/2 + 2): true}
	for _, test := range []struct {
		lists []any
		want  string
	}{
		{[]any{map[any]any{int64(0): true}}, "not 1..n"},
		{[]any{map[string]any{"1": true}}, "not 1..n"},
		{[]any{map[any]any{int64(1 << 53): true}}, "items are missing"},
		{[]any{half, half}, "items are missing"},
	} {
		err := Scan([]any{test.lists}, new([][]*bool))
		if !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%v: got %v, want an error with %q", test.lists, err, test.want)
		}
	}
}
