package e2e

import (
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"testing"
)

// releasedClient returns a generated client, syncsh.py or syncsh.ts, from a release's fixtures.
func releasedClient(t *testing.T, fixtures, name string) []byte {
	t.Helper()
	file, err := os.Open(filepath.Join(fixtures, name+".gz"))
	noError(t, err)
	defer file.Close()
	unzipped, err := gzip.NewReader(file)
	noError(t, err)
	text, err := io.ReadAll(unzipped)
	noError(t, err)
	return text
}

// copyReleasedClient writes a release's generated client to dir, and returns the file's path.
func copyReleasedClient(t *testing.T, fixtures, name, dir string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	noError(t, os.WriteFile(path, releasedClient(t, fixtures, name), 0o600))
	return path
}
