package main

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

var (
	// exampleCommand matches a command in an example's README, up to any redirection.
	exampleCommand = regexp.MustCompile(`(?m)^\$ (?:\.\./)?bin/syncsh ([^>&|\n]+?)(?: 2?>.*| [&|].*)?$`)
	shellWord      = regexp.MustCompile(`'[^']*'|\S+`)
	tableKey       = regexp.MustCompile(`(\w+) =`)
)

// nameArgCount gives, for each command, how many of its leading arguments are names of objects,
// methods, files and the like. The value 9 exceeds any real count, and so means all arguments. The
// remaining arguments are data, in which a typo can't be detected.
var nameArgCount = map[string]int{"call": 2, "deploy": 9, "run": 1, "test": 9, "generate": 2, "transfer": 1}

// commandTypos returns copies of a command in which one name, long flag or option key is misspelt.
func commandTypos(args []string) (variants [][]string) {
	for i, arg := range args {
		var typos []string
		if i <= nameArgCount[args[0]] || strings.HasPrefix(arg, "--") {
			typos = append(typos, arg+"x")
		}
		for _, m := range tableKey.FindAllStringSubmatchIndex(arg, -1) {
			typos = append(typos, arg[:m[3]]+"x"+arg[m[3]:])
		}
		for _, typo := range typos {
			variants = append(variants, slices.Concat(args[:i], []string{typo}, args[i+1:]))
		}
	}
	return variants
}

// This test takes each command from the examples' READMEs and misspells one word at a time. The
// misspelt command must fail with an error message. The commands that set up objects are also run
// unchanged, so that a later command can fail only because of its typo.
func TestTyposInExampleCommands(t *testing.T) {
	readmes, err := filepath.Glob("../../examples/*/README.md")
	if err != nil || len(readmes) == 0 {
		t.Fatalf("no examples: %v", err)
	}
	c := &testCluster{dir: filepath.Join(t.TempDir(), "n1"), addr: wiretest.Addrs(t, 1)[0]}
	if err := c.start(); err != nil {
		t.Fatal(err)
	}
	defer c.kill()
	work := t.TempDir()
	if err := os.CopyFS(filepath.Join(work, "examples"), os.DirFS("../../examples")); err != nil {
		t.Fatal(err)
	}
	run := func(args []string) (failed bool, stderr string) {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		var b bytes.Buffer
		cmd := exec.CommandContext(ctx, "syncsh", args...)
		cmd.Dir, cmd.Stderr, cmd.Env = work, &b, append(os.Environ(), "SYNCSH_CONNECT="+c.addr)
		return cmd.Run() != nil && ctx.Err() == nil, b.String()
	}
	tried := map[string]bool{}
	for _, readme := range readmes {
		text, err := os.ReadFile(readme)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range exampleCommand.FindAllStringSubmatch(string(text), -1) {
			args := shellWord.FindAllString(m[1], -1)
			// Remove the example's -c flag and its address, so that the command connects to this
			// test's node.
			if i := slices.Index(args, "-c"); i >= 0 {
				args = slices.Delete(args, i, i+2)
			}
			for i := range args {
				args[i] = strings.Trim(args[i], "'")
			}
			if args[0] == "deploy" || args[0] == "call" {
				if failed, stderr := run(args); failed && args[0] == "deploy" {
					t.Fatalf("%q: %s", args, stderr)
				}
			}
			for _, mutant := range commandTypos(args) {
				i := 0
				for mutant[i] == args[i] {
					i++
				}
				if start := strings.Join(mutant[:i+1], " "); !tried[start] {
					tried[start] = true
					if failed, stderr := run(mutant); !failed || stderr == "" {
						t.Errorf("%s: %q is not reported", readme, mutant)
					}
				}
			}
		}
	}
	if t.Logf("%d mutants", len(tried)); len(tried) < 50 {
		t.Error("too few mutants")
	}
}
