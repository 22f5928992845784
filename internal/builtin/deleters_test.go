package builtin_test

import (
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/builtin"
	"github.com/syncsh/syncsh/internal/builtin/builtintest"
)

// Logs replay only if these answers stay, for the scripts of every release.
func TestMethodsThatRequireAValue(t *testing.T) {
	positions := map[string]int{
		"dict:set": 1, "kv:put": 1, "kv:put_if": 2, "kv:set": 1, "kv:swap": 2, "lease:attach": 2,
		"value:set": 0, "value:set_version": 1, "value:swap": 1,
	}
	objects := slices.Clone(builtintest.Current(t))
	for _, s := range builtintest.Released() {
		objects = append(objects, s.Object)
	}
	for _, o := range objects {
		for _, m := range o.Methods {
			want, listed := positions[o.Name+":"+m.Name]
			if !listed {
				want = -1
			}
			if got := builtin.RequiredValue(o.Methods, m); got != want {
				t.Errorf("%s:%s%v: got position %d, want %d", o.Name, m.Name, m.Params, got, want)
			}
		}
	}
}
