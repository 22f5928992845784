package upgrade

// This file has the commands and nodes with which the steps use an oldApplication.

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// binary returns the release that the application runs now.
func (app *oldApplication) binary() string { return cmp.Or(app.c.CLI, nodetest.Binary) }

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

// as returns the application's cluster with the login of a user, instead of the key.
func (app *oldApplication) as(user string) *nodetest.Cluster {
	c := *app.c
	c.Key = ""
	c.Env = []string{"SYNCSH_CONNECT=" + app.logins[user]}
	return &c
}

func (app *oldApplication) addUser(name string, permissions ...string) {
	app.logins[name] = app.c.Syncsh(append([]string{"user", "add", name}, permissions...)...)
}

// staging prepares a second cluster on the application's release, with a node for each list of flags.
func (app *oldApplication) staging(flags ...[]string) *nodetest.Cluster {
	t := app.c.T
	c := &nodetest.Cluster{T: t, Dir: t.TempDir(), CLI: app.c.CLI}
	addrs := wiretest.Addrs(t, len(flags))
	for i, addr := range addrs {
		p := c.Add(addr, flags[i]...)
		p.Binary = app.binary()
		if i > 0 {
			p.Args = append(p.Args, "--join", addrs[0])
		}
	}
	c.Env = []string{"SYNCSH_CONNECT=" + c.Connect()}
	t.Cleanup(func() { nodetest.Finish(t, c.Nodes...) })
	return c
}

func kill(c *nodetest.Cluster) {
	for _, p := range c.Nodes {
		p.Kill()
	}
}

// awaitLog waits until a node logs a line with either text. The outcome is that line, and has failed if it is the complaint.
func awaitLog(c *nodetest.Cluster, success, complaint string) (result outcome) {
	c.T.Helper()
	c.Await(success+" or "+complaint, func() bool {
		for _, p := range c.Nodes {
			for line := range strings.Lines(p.Log()) {
				result = outcome{line, strings.Contains(line, complaint)}
				if result.failed || strings.Contains(line, success) {
					return true
				}
			}
		}
		return false
	})
	return result
}

// tryNode starts a new cluster of one node, and stops it after awaitLog.
func (app *oldApplication) tryNode(success, complaint string, flags ...string) outcome {
	c := app.staging(append([]string{"--expect", "1"}, flags...))
	defer kill(c)
	c.StartAll()
	return awaitLog(c, success, complaint)
}

// mustWork fails the test if an outcome is a failure.
func (app *oldApplication) mustWork(got outcome) {
	app.c.T.Helper()
	if got.failed {
		app.c.T.Errorf("after following the step:\n%s", got.text)
	}
}
