package main

import (
	"testing"

	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

func TestNodeWarnsAboutBackupsInItsDataDirectory(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	n := startNodeWith(t, nil, "--name", "n1", "--addr", wiretest.Addrs(t, 1)[0], "--data", data, "--backup-to", data)
	n.AwaitLine(t, "is inside the data directory")
}
