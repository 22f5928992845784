package main

import "testing"

func TestBuildVersion(t *testing.T) {
	for _, c := range []struct{ release, module, want string }{
		{"1.2.0-dev", "", "1.2.0-dev"},
		{"1.2.0-dev", "(devel)", "1.2.0-dev"},
		{"1.2.0-dev", "v0.0.0-20261226124500-abcdef012345", "1.2.0-dev+gabcdef01"},
		{"1.2.0-dev", "v1.1.1-0.20261226124500-abcdef012345+dirty", "1.2.0-dev+gabcdef01.dirty"},
		{"1.2.0", "v1.2.0", "1.2.0"},
		{"1.2.0", "v0.0.0-20261226124500-abcdef012345", "1.2.0"},
		{"1.2.0", "v1.2.0+dirty", "1.2.0+dirty"},
	} {
		if got := buildVersion(c.release, c.module); got != c.want {
			t.Errorf("buildVersion(%q, %q) = %q, want %q", c.release, c.module, got, c.want)
		}
	}
}
