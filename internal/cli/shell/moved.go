package shell

import (
	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/command"
)

// Count is tty.Count.
func Count(n int, noun string) string { return tty.Count(n, noun) }

// ReadScripts is deploy.ReadScripts.
func ReadScripts(files []string) ([]command.Script, error) { return deploy.ReadScripts(files) }
