package client

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"
)

// referenceTable is a simple model of a Lua table, against which the tests compare the real
// implementation. It stores a list as a map from indexes to values.
type referenceTable map[any]any

func (m referenceTable) decoded() any {
	all, named, list := map[any]any{}, map[string]any{}, make([]any, len(m))
	positions := 0
	for k, v := range m {
		if table, ok := v.(referenceTable); ok {
			v = table.decoded()
		}
		all[k] = v
		if name, ok := k.(string); ok {
			named[name] = v
		} else if i, ok := k.(int64); ok && i <= int64(len(m)) {
			list[i-1], positions = v, positions+1
		}
	}
	if len(named) == len(m) {
		return named
	} else if positions == len(m) {
		return list
	}
	return all
}

// sameTables is like reflect.DeepEqual for decoded Lua values, but treats all empty tables as
// equal.
func sameTables(a, b any) bool {
	if _, scalar := a.(int64); scalar || a == nil || b == nil {
		return a == b
	}
	x, y := entriesOf(a), entriesOf(b)
	for k := range x {
		if !sameTables(x[k], y[k]) {
			return false
		}
	}
	return len(x) == len(y) && (len(x) == 0 || reflect.TypeOf(a) == reflect.TypeOf(b))
}

// The type tree holds a decoded Lua value and applies changes to it. After any sequence of changes,
// each Lua table in the tree must have the same Go type (a slice or a kind of map) as if the table
// had just been decoded. Values that the tree returned earlier must not change.
func TestTree(t *testing.T) {
	keys := []any{int64(1), int64(2), int64(3), int64(1), int64(2), "a", true}
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		want, got := referenceTable{}, tree{root: map[string]any{}}
		returned := map[*any]string{}
		for step := range int64(60) {
			table, path := want, []any{keys[r.IntN(len(keys))]}
			for inner, ok := table[path[0]].(referenceTable); ok && r.IntN(4) > 0; inner, ok = table[path[len(path)-1]].(referenceTable) {
				table, path = inner, append(path, keys[r.IntN(len(keys))])
			}
			k := path[len(path)-1]
			switch r.IntN(3) {
			case 0:
				delete(table, k)
				got.set(path, nil, AnyForm)
			case 1:
				table[k] = step
				got.set(path, step, AnyForm)
			default:
				table[k] = referenceTable{}
				got.set(path, map[string]any{}, AnyForm)
			}
			if !sameTables(got.root, want.decoded()) {
				t.Fatalf("seed %d, step %d: %#v, want %#v", seed, step, got.root, want.decoded())
			}
			if r.IntN(3) == 0 {
				v := got.get(path[:r.IntN(len(path)+1)])
				returned[&v] = fmt.Sprint(v)
			}
		}
		for v, was := range returned {
			if now := fmt.Sprint(*v); now != was {
				t.Fatalf("seed %d: %s was returned, and changed to %s", seed, was, now)
			}
		}
	}
}
