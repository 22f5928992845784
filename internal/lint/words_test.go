package lint

import "testing"

const lockSource = `local Lock = object "lock" function Lock.replicated:acquire() end`

func TestIsClient(t *testing.T) {
	for src, want := range map[string]bool{
		"print(counter:inc())": true, "#!/usr/bin/env -S syncsh run\nprint(1)": true, "": true, "local objects = {}": true,
		`object "end"`: false, `local X = object("x")`: false, lockSource: false, "garbage \\0": false, "function X.replicated:m( return end": false,
	} {
		if got := IsClient(src); got != want {
			t.Errorf("%q: %v", src, got)
		}
	}
}

func TestDefinesObjects(t *testing.T) {
	for src, want := range map[string]bool{
		lockSource: true, `local h = object("hits", "counter")`: false, `object("hits", "counter")`: false,
		`local X = object("x", {version = 2})`: true, `print(1)`: false, `X = object "x"`: true,
	} {
		if got := DefinesObjects(src); got != want {
			t.Errorf("%q: %v", src, got)
		}
	}
}
