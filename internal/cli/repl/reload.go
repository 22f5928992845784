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
	"github.com/syncsh/syncsh/internal/catalog"
	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/lazyregexp"
	"github.com/syncsh/syncsh/internal/lint"
	"github.com/syncsh/syncsh/internal/shell"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

// reloadPeriod is how often script files are checked for changes. A change is deployed only
// after two consecutive reads agree, to avoid deploying a partially written file.
const reloadPeriod = 200 * time.Millisecond

// reloader redeploys scripts and their modules when their files change. It polls: a project
// has few files, and polling works with every editor and file system.
type reloader struct {
	console    *Console
	unattended bool // there is no prompt

	mu    sync.Mutex
	paths []string // files and directories

	deployed []command.Script // the files' contents at the last successful reload; written under mu
	saved    map[string]int64 // their modification times then, by script name
}

// Redeploy redeploys the scripts in the given files and directories when they are saved, until ctx is
// done. It reads no input.
func Redeploy(ctx context.Context, node Node, paths []string) {
	s := shell.New(shell.Config{Cluster: node, Out: tty.Stdout, Err: tty.Stderr})
	defer s.Close()
	r := &reloader{console: NewConsole(s, node, "stdin", nil), unattended: true, paths: paths}
	r.run(ctx)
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
	return deploy.Expand(r.paths, r.deployed...)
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
	var previous, handled string
	_ = repeatEvery(ctx, nil, reloadPeriod, func() error {
		scripts, saved, err := r.read()
		state := fmt.Sprint(scripts, saved, err)
		if stable := state == previous; !stable || state == handled {
			previous = state
			return nil
		}
		if err == nil {
			files, _ := r.files() // read has just listed them
			err = deploy.WithFileNames(r.reload(ctx, scripts, saved), files)
		}
		if code := client.CodeOf(err); ctx.Err() != nil || code == client.CodeNoLeader || code == client.CodeTimeout {
			return nil // the next poll retries the reload
		}
		handled = state
		if err != nil {
			fmt.Fprintf(r.console.err, "not deployed: %s%s\n", luatext.ErrorText(err, false), shell.DeployPlace(err))
			r.adviseMissing()
			r.adviseRename(ctx, err, scripts)
			r.adviseStartingOver(ctx, err)
		}
		return nil
	})
}

// adviseMissing prints the remedy if a file that was given by name is gone.
func (r *reloader) adviseMissing() {
	files, _ := r.files() // run reports the error
	for _, file := range files {
		if !isFile(file) && !deploy.IsBuiltIn(".", file) {
			fmt.Fprintf(r.console.err, "if %s was renamed, restore its name, or start again with the new one\n", file)
		}
	}
}

// redefinition matches the error for an object that two scripts define, with the newer script first.
var redefinition = lazyregexp.New(`([^\s:]+):[\d:]+ object \w+ is already defined at ([^\s:]+):`)

// adviseRename prints the remedy if a reload has failed because the cluster still has a script whose file is gone.
func (r *reloader) adviseRename(ctx context.Context, failed error, scripts []command.Script) {
	m := redefinition.FindStringSubmatch(failed.Error())
	if m == nil || slices.Contains(deploy.ScriptNames(scripts), m[2]) {
		return
	}
	file, watched := r.fileOf(m[1])
	status, err := r.console.node.NodeStatus(ctx)
	if !watched || err != nil {
		return
	}
	old := filepath.Join(filepath.Dir(file), m[2])
	fmt.Fprintf(r.console.err, "to rename %s and keep its objects, deploy the new file together with an empty file of the old name:\n", m[2])
	fmt.Fprintf(r.console.err, "  touch %s && syncsh deploy -c %s %[1]s %[3]s\n", command.ShellWord(old), status.Addr, command.ShellWord(file))
}

// adviseStartingOver says how to discard the data, if that has made a reload fail.
func (r *reloader) adviseStartingOver(ctx context.Context, failed error) {
	if command.ScanRefusal(failed) == nil {
		return
	}
	advice := "restart syncsh dev"
	if steps := r.dropSteps(ctx, failed); steps != "" {
		advice = steps
	}
	fmt.Fprintln(r.console.err, "to start over without the data, "+advice)
}

// dropSteps returns the steps that recreate the object whose data has made a reload fail. It returns "" if there are
// several, or if other objects would have to go with it.
func (r *reloader) dropSteps(ctx context.Context, failed error) string {
	d, _ := r.console.node.Describe(ctx) // without it, no object is found
	blocking := shell.BlockingObjects(failed, &d)
	if len(blocking) != 1 {
		return ""
	}
	o := blocking[0]
	dependsOnIt := func(other command.Object) bool {
		return other.Name != o.Name && (other.Script == o.Script || other.Prototype == o.Name)
	}
	if _, watched := r.fileOf(o.Script); !watched || slices.ContainsFunc(d.Objects, dependsOnIt) {
		return ""
	}
	drop := "type '.drop " + o.Name + "'"
	if r.unattended {
		status, err := r.console.node.NodeStatus(ctx)
		if err != nil {
			return ""
		}
		drop = fmt.Sprintf("run 'syncsh drop -c %s %s'", status.Addr, o.Name)
	}
	return drop + " and save " + o.Script + " again"
}

// reload deploys only the scripts whose files have changed, so that it does not overwrite
// other scripts that the user has edited in the REPL. Saving a file unchanged brings back
// its objects if they were dropped.
func (r *reloader) reload(ctx context.Context, scripts []command.Script, saved map[string]int64) error {
	d, err := r.console.node.Describe(ctx)
	if err != nil {
		return err
	}
	if scripts, err = deploy.WithDeployedZones(ctx, r.console.node, scripts); err != nil {
		return err
	}
	changed := slices.DeleteFunc(slices.Clone(scripts), func(s command.Script) bool {
		if saved[s.Name] != r.saved[s.Name] && lacksObjects(&d, s) {
			return false
		}
		return slices.Contains(r.deployed, s) || slices.Contains(d.Scripts, s)
	})
	if len(changed) > 0 {
		files, _ := r.files() // run reports the error
		changed = append(changed, command.Lacking(&d, deploy.Project{Files: files, Scripts: scripts}.BuiltInPrototypes())...)
		stale := r.console.Session.RenewModules(ctx) // first, so that it is done when the deploy is announced
		// An edited init is routine while developing, so the deploy only reports what the existing objects lack.
		err = r.console.deploy(catalog.Ignoring(ctx, diag.UnmigratedField), r.console.node, changed)
		if stale != nil && err == nil {
			fmt.Fprintf(r.console.err, "the prompt keeps its old modules: %s\n", luatext.ErrorText(stale, false))
		}
	}
	if err == nil {
		r.mu.Lock()
		r.deployed, r.saved = scripts, saved
		r.mu.Unlock()
	}
	return err
}

// lacksObjects reports whether the cluster lacks an object that s defines.
func lacksObjects(d *command.Description, s command.Script) bool {
	words, _ := lint.WordsOf(s.Source) // a deployed script has no syntax error
	maps.Copy(words.Objects, words.Instances)
	for name := range words.Objects {
		if _, ok := d.Object(name); !ok {
			return true
		}
	}
	return false
}
