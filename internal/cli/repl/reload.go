package repl

import (
	"context"
	"fmt"
	"maps"
	"os"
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

// omittedPolls is how many polls pass between searches of the subdirectories, which may be large.
const omittedPolls = 10

// reloader redeploys scripts and their modules when their files change. It polls: a project
// has few files, and polling works with every editor and file system.
type reloader struct {
	console *Console

	mu    sync.Mutex
	paths []string // files and directories

	deployed []command.Script // the files' contents at the last successful reload
	saved    map[string]int64 // their modification times then, by script name
	omitted  []string         // the object scripts that were left out at the last search
}

func (r *reloader) add(file string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.paths = append(r.paths, file)
}

// files returns the files to deploy, without their modules.
func (r *reloader) files() ([]string, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return deploy.Expand(r.paths)
}

// fileOf returns the absolute path of the file that is watched for a script.
func (r *reloader) fileOf(script string) (path string, ok bool) {
	files, _ := r.files() // run reports the error
	for _, file := range slices.Backward(files) {
		if filepath.Base(file) == script && isFile(file) {
			path, err := filepath.Abs(file)
			return path, err == nil
		}
	}
	return "", false
}

// read returns the scripts, and the modification times of the files by script name.
func (r *reloader) read() (scripts []command.Script, saved map[string]int64, err error) {
	files, err := r.files()
	if err != nil {
		return nil, nil, err
	}
	saved = map[string]int64{}
	// If several files have the same name, the one loaded last wins.
	byName := map[string]string{}
	for _, file := range files {
		byName[strings.TrimSuffix(filepath.Base(file), ".lua")] = file
		if info, err := os.Stat(file); err == nil {
			saved[filepath.Base(file)] = info.ModTime().UnixNano()
		}
	}
	scripts, err = deploy.ReadScripts(slices.Sorted(maps.Values(byName)))
	return scripts, saved, err
}

func (r *reloader) run(ctx context.Context) {
	if scripts, _, err := r.read(); err == nil {
		r.newlyOmitted(scripts) // these were named at startup
	}
	var previous, handled string
	polls := 0
	_ = repeatEvery(ctx, nil, reloadPeriod, func() error {
		scripts, saved, err := r.read()
		if polls++; err == nil && polls%omittedPolls == 0 {
			if added := r.newlyOmitted(scripts); len(added) > 0 {
				fmt.Fprintln(r.console.err, command.Warning+deploy.OmittedText(added))
			}
		}
		state := fmt.Sprint(scripts, saved, err)
		if stable := state == previous; !stable || state == handled {
			previous = state
			return nil
		}
		if err == nil {
			err = r.reload(ctx, scripts, saved)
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

// newlyOmitted returns the object scripts that are left out now, but were not at its last call.
func (r *reloader) newlyOmitted(scripts []command.Script) []string {
	r.mu.Lock()
	paths := slices.Clone(r.paths)
	r.mu.Unlock()
	known := r.omitted
	r.omitted = deploy.Omitted(paths, scripts)
	return slices.DeleteFunc(slices.Clone(r.omitted), func(file string) bool { return slices.Contains(known, file) })
}

// reload deploys only the scripts whose files have changed, so that it does not overwrite
// other scripts that the user has edited in the REPL. Saving a file unchanged brings back
// its objects if they were dropped.
func (r *reloader) reload(ctx context.Context, scripts []command.Script, saved map[string]int64) error {
	d, err := r.console.node.Describe(ctx)
	if err != nil {
		return err
	}
	changed := slices.DeleteFunc(slices.Clone(scripts), func(s command.Script) bool {
		if saved[s.Name] != r.saved[s.Name] && lacksObjects(&d, s) {
			return false
		}
		return slices.Contains(r.deployed, s) || slices.Contains(d.Scripts, s)
	})
	if len(changed) > 0 {
		err = r.console.deploy(ctx, r.console.node, changed)
	}
	for _, name := range r.leftBehind(&d, scripts) {
		if err == nil {
			fmt.Fprintf(r.console.err, "%s%s is gone or defines no object, but its last version stays deployed; .drop removes an object\n", command.Warning, name)
		} else if strings.Contains(err.Error(), "is already defined at") && strings.Contains(err.Error(), name) {
			fmt.Fprintf(r.console.err, "%s%s is still deployed; to move its objects to another file, 'syncsh deploy' that file together with an empty %[2]s\n", command.Warning, name)
		}
	}
	if err == nil {
		r.deployed, r.saved = scripts, saved
	}
	return err
}

// leftBehind returns the deployed object scripts that were among the files at the last reload,
// but no longer are.
func (r *reloader) leftBehind(d *command.Description, scripts []command.Script) (names []string) {
	for _, s := range r.deployed {
		if _, stays := deploy.Deployed(d, s.Name); stays && !slices.Contains(deploy.ScriptNames(scripts), s.Name) && deploy.DefinesObjects(s.Source) {
			names = append(names, s.Name)
		}
	}
	return names
}

// lacksObjects reports whether the cluster lacks an object that s defines.
func lacksObjects(d *command.Description, s command.Script) bool {
	words, _ := deploy.WordsOf(s.Source) // a deployed script has no syntax error
	maps.Copy(words.Objects, words.Instances)
	for name := range words.Objects {
		if _, ok := d.Object(name); !ok {
			return true
		}
	}
	return false
}
