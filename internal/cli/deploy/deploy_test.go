package deploy

import (
	"testing"

	"github.com/syncsh/syncsh/internal/shell/shelltest"
)

func TestSource(t *testing.T) {
	d := shelltest.New().Description()
	for name, want := range map[string]string{
		"lock.where":   "--- Says where it runs.\nfunction Lock:where(x)\n  helper = 1\n  return \"here\", self.holder, x\nend",
		"lock:acquire": "function Lock.replicated:acquire(name) return true end",
		"lock":         shelltest.LockSource,
		"lock.whre":    "not_found: no method 'whre' in lock; did you mean 'where'?",
		"lok":          "not_found: no object 'lok'; did you mean 'lock'?",
	} {
		got, err := SourceOf(&d, name)
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%s: got\n%s\nwant\n%s", name, got, want)
		}
	}
}
