package client

import (
	"context"
	"errors"
	"net"
	"reflect"
	"strings"
	"testing"
	"time"
)

type Audit struct {
	At time.Time `json:"at"`
}

type order struct {
	*Audit
	ID      uint64
	Items   []item         `syncsh:"items"`
	Stock   map[int]uint8  `syncsh:"stock,omitempty"`
	TTL     time.Duration  `syncsh:"ttl,seconds"`
	Grace   *time.Duration `syncsh:"grace,seconds"`
	Note    string         `json:"note,omitempty"`
	Secret  string         `json:"-"`
	Sum     [2]byte
	Next    *order
	private int
}

type item struct{ Price float32 }

func mustRoundTrip(t *testing.T, v any) []any {
	t.Helper()
	b, err := EncodeArgs(v)
	if err != nil {
		t.Fatal(err)
	}
	values, err := DecodeValues(b)
	if err != nil {
		t.Fatal(err)
	}
	return values
}

func TestStructs(t *testing.T) {
	in := order{
		Audit: &Audit{time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC)}, ID: 1 << 63, Items: []item{{1.5}}, Stock: map[int]uint8{1: 2},
		TTL: 1500 * time.Millisecond, Secret: "s", Sum: [2]byte{1, 2}, Next: &order{Items: []item{}, Grace: new(time.Minute)}, private: 1,
	}
	want := map[string]any{
		"at": "2030-01-02T03:04:05Z", "ID": float64(1 << 63), "items": []any{map[string]any{"Price": 1.5}}, "stock": map[any]any{int64(1): int64(2)},
		"ttl": 1.5, "Sum": "\x01\x02", "Next": map[string]any{"ID": int64(0), "items": []any{}, "ttl": int64(0), "grace": int64(60), "Sum": "\x00\x00"},
	}
	values := mustRoundTrip(t, in)
	if !reflect.DeepEqual(values[0], want) {
		t.Errorf("got %v, want %v", values[0], want)
	}
	var out order
	in.Secret, in.private = "", 0
	if err := Scan(values, &out); err != nil || !reflect.DeepEqual(out, in) {
		t.Errorf("got %+v, %v, want %+v", out, err, in)
	}
	in.Next = &in
	if _, err := EncodeArgs(in); err == nil {
		t.Error("a cycle was accepted")
	}
}

func TestNilCollectionsInStructs(t *testing.T) {
	var in struct {
		List         []int
		Map          map[string]int
		OptionalList []int          `syncsh:",omitempty"`
		OptionalMap  map[string]int `syncsh:",omitempty"`
	}
	want := map[string]any{"List": []any{}, "Map": map[string]any{}}
	if got := mustRoundTrip(t, in)[0]; !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestScan(t *testing.T) {
	type user struct{ UserID int }
	for _, c := range []struct{ in, want any }{
		{2, 2.0}, {2.0, int8(2)}, {nil, 0}, {nil, (*int)(nil)}, {0, new(0)}, {"a", []byte("a")}, {"a", namedString("a")}, {true, new(true)},
		{map[string]any{}, []int{}}, {[]int{}, map[string]int{}}, {[]int{}, user{}}, {[]int{7}, map[int]int{1: 7}}, {map[int]int{1: 7}, [1]int{7}},
		{map[string]any{"user_id": 7, "other": 1}, user{7}}, {map[string]any{"user_id": 7, "UserID": 8}, user{8}},
	} {
		dst := reflect.New(reflect.TypeOf(c.want))
		if err := Scan(mustRoundTrip(t, c.in), dst.Interface()); err != nil || !reflect.DeepEqual(dst.Elem().Interface(), c.want) {
			t.Errorf("%#v: got %#v, %v, want %#v", c.in, dst.Elem(), err, c.want)
		}
	}
	for _, c := range []struct {
		in, dst any
		want    string
	}{
		{1.5, new(int), "1.5 in a int"}, {256, new(uint8), "256"}, {-1, new(uint), "-1"}, {1e19, new(int64), "1e+19"}, {1e300, new(float32), "float32"},
		{1, new(string), "string"}, {"1", new(int), "a string in a int"}, {true, new(int), "bool"}, {1, 1, "pointer"},
		{map[int]int{2: 1}, new([]int), "not 1..n"}, {[]int{1}, new([2]int), "1 entries"}, {[]int{1}, new(user), "1 entries"},
		{[]any{map[string]any{"user_id": "x"}}, new([]user), "result 1: [1]: user_id: "},
	} {
		if err := Scan(mustRoundTrip(t, c.in), c.dst); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%#v into %T: got %v, want %q", c.in, c.dst, err, c.want)
		}
	}
	second, missing := 0, 5
	if err := Scan([]any{"skipped", int64(2)}, nil, &second, &missing); err != nil || second != 2 || missing != 0 {
		t.Errorf("got %d, %d, %v", second, missing, err)
	}
}

func TestNilInASliceIsRejected(t *testing.T) {
	if _, err := EncodeCall("o", "m", nil, "\xc0", map[string]any{"a": nil}); err != nil {
		t.Error(err)
	}
	if _, err := EncodeQuery("o", "m", nil, map[string]any{"a": []*int{nil}}); err == nil || !strings.Contains(err.Error(), "argument 2: a Lua table can't hold nil") {
		t.Errorf("got %v", err)
	}
}

func TestDialReportsItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	_, err := Dial(ctx, Config{Addrs: []string{"a"}, Dial: func(ctx context.Context, _ string) (net.Conn, error) {
		cancel()
		return nil, ctx.Err()
	}})
	if !errors.Is(err, context.Canceled) || CodeOf(err) != CodeNoLeader {
		t.Errorf("got %v", err)
	}
}
