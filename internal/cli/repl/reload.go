package repl

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/cli/shell"
	"github.com/syncsh/syncsh/internal/command"
)

// reloadPeriod is how often script files are checked for changes. A change is deployed only
// after two consecutive reads agree, to avoid deploying a partially written file.
const reloadPeriod = 200 * time.Millisecond

// reloader redeploys scripts and their modules when their files change. It polls: a project
// has few files, and polling works with every editor and file system.
type reloader struct {
	console *Console

	mu    sync.Mutex
	paths []string // files and directories

	deployed []command.Script // the files' contents at the last successful reload
}

func (r *reloader) add(file string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.paths = append(r.paths, file)
}

func (r *reloader) read() ([]command.Script, error) {
	r.mu.Lock()
	files, err := deploy.Expand(r.paths)
	r.mu.Unlock()
	if err != nil {
		return nil, err
	}
	// If several files have the same name, the one loaded last wins.
	byName := map[string]string{}
	for _, file := range files {
		byName[strings.TrimSuffix(filepath.Base(file), ".lua")] = file
	}
	return deploy.ReadScripts(slices.Sorted(maps.Values(byName)))
}

func (r *reloader) run(ctx context.Context) {
	var previous, handled string
	_ = repeatEvery(ctx, nil, reloadPeriod, func() error {
		scripts, err := r.read()
		state := fmt.Sprint(scripts, err)
		if stable := state == previous; !stable || state == handled {
			previous = state
			return nil
		}
		if err == nil {
			err = r.reload(ctx, scripts)
		}
		if code := client.CodeOf(err); ctx.Err() != nil || code == client.CodeNoLeader || code == client.CodeTimeout {
			return nil // the next poll retries the reload
		}
		if handled = state; err != nil {
			fmt.Fprintf(r.console.err, "not deployed: %s%s\n", shell.ErrorText(err, false), shell.DeployPlace(err))
		}
		return nil
	})
}

// reload deploys only the scripts whose files have changed, so that it does not overwrite
// other scripts that the user has edited in the REPL.
func (r *reloader) reload(ctx context.Context, scripts []command.Script) error {
	d, err := r.console.node.Describe(ctx)
	if err != nil {
		return err
	}
	changed := slices.DeleteFunc(slices.Clone(scripts), func(s command.Script) bool {
		return slices.Contains(r.deployed, s) || slices.Contains(d.Scripts, s)
	})
	if len(changed) > 0 {
		err = r.console.deploy(ctx, r.console.node, changed)
	}
	if err == nil {
		r.deployed = scripts
	}
	return err
}
