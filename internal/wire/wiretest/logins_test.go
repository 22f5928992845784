package wiretest

import (
	"os"
	"strings"
	"testing"
)

func TestConfigUnderMovesTheConfiguration(t *testing.T) {
	root := t.TempDir()
	variable, want := ConfigUnder(root)
	t.Setenv(variable, root)
	if got, err := os.UserConfigDir(); got != want {
		t.Errorf("with %s=%s, the configuration is in %q, want %q (%v)", variable, root, got, want, err)
	}
}

// On macOS, only another HOME hides the developer's logins. The go command must still have a build cache.
func TestHiddenHomeKeepsTheBuildCache(t *testing.T) {
	for _, name := range []string{"GOPATH", "GOCACHE", "GOENV"} {
		t.Setenv(name, os.Getenv(name)) // restores it after the test
	}
	home := t.TempDir()
	t.Setenv("HOME", home)
	hideLogins("darwin")
	if os.Getenv("HOME") == home {
		t.Errorf("HOME is still %s", home)
	}
	for _, name := range []string{"GOPATH", "GOCACHE", "GOENV"} {
		if dir := os.Getenv(name); dir == "" || strings.HasPrefix(dir, os.Getenv("HOME")) {
			t.Errorf("%s is %q, want the developer's own", name, dir)
		}
	}
}
