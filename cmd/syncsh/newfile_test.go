package main

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// A file that appears while a backup is being written is not replaced.
func TestCreateWholeKeepsALateFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "same.snap")
	err := createWhole(path, func(tmp string) error {
		return errors.Join(os.WriteFile(path, []byte("theirs"), 0o600), os.WriteFile(tmp, []byte("ours"), 0o600))
	})
	if content, _ := os.ReadFile(path); !errors.Is(err, os.ErrExist) || string(content) != "theirs" {
		t.Errorf("error %v, content %q", err, content)
	}
}
