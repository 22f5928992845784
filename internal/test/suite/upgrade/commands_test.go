package upgrade

// This file has the commands with which the steps use an oldApplication.

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// path returns the path of one of the application's files.
func (app *oldApplication) path(name string) string { return filepath.Join(app.c.Dir, "files", name) }

// write creates or replaces one of the application's files, and returns its path.
func (app *oldApplication) write(name, text string) string {
	file := app.path(name)
	nodetest.NoError(app.c.T, os.MkdirAll(filepath.Dir(file), 0o700))
	nodetest.WriteText(app.c.T, file, text)
	return file
}

// rewrite replaces a part of a script that is deployed or about to be, and returns its path.
func (app *oldApplication) rewrite(name, part, replacement string) string {
	source := nodetest.MustReadFile(app.c.T, app.path(name))
	if !strings.Contains(source, part) {
		app.c.T.Fatalf("%s lacks %q:\n%s", name, part, source)
	}
	return app.write(name, strings.Replace(source, part, replacement, 1))
}

// edit makes a harmless change to a script, and returns its path.
func (app *oldApplication) edit(name string) string {
	return app.write(name, nodetest.MustReadFile(app.c.T, app.path(name))+"\n-- edited\n")
}

func run(cmd *exec.Cmd) outcome {
	out, err := cmd.CombinedOutput()
	return outcome{string(out), err != nil}
}

// try runs a command that may fail.
func (app *oldApplication) try(args ...string) outcome { return run(app.c.Command(args...)) }

// tryReleased is like try, with the last release's command.
func (app *oldApplication) tryReleased(args ...string) outcome {
	cmd := app.c.Command(args...)
	cmd.Path = nodetest.LastRelease(app.c.T)
	return run(cmd)
}

// newName returns a name that no object has.
func (app *oldApplication) newName(prefix string) string {
	app.names++
	return fmt.Sprint(prefix, app.names)
}

// exec runs a chunk, and returns its index.
func (app *oldApplication) exec(chunk string) string {
	app.c.T.Helper()
	return app.c.Syncsh("exec", chunk+" return index()")
}

// await waits until an expression of client Lua is true.
func (app *oldApplication) await(condition string) {
	app.c.T.Helper()
	app.c.Await(condition, func() bool { return app.c.Syncsh("eval", condition) == "true" })
}

// quietly runs a command that must succeed without a warning.
func (app *oldApplication) quietly(args ...string) {
	app.c.T.Helper()
	if got := app.try(args...); got.isLoud() {
		app.c.T.Errorf("syncsh %s:\n%s", strings.Join(args, " "), got.text)
	}
}

// assert checks an expression of client Lua.
func (app *oldApplication) assert(condition string) {
	app.c.T.Helper()
	app.quietly("eval", "assert("+condition+")")
}

// mustWork fails the test if an outcome is a failure.
func (app *oldApplication) mustWork(got outcome) {
	app.c.T.Helper()
	if got.failed {
		app.c.T.Errorf("after following the step:\n%s", got.text)
	}
}
