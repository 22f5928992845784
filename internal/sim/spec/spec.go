// Package spec runs specs, which are Lua files with tests for objects. Each test runs once
// per seed, on its own simulated cluster in virtual time (internal/sim/lab).
//
// # Guarantees
//
// The test, the seed and the scripts determine the results, faults and output, regardless
// of what else is running. With seed 0, the only faults are those that the test causes.
// With any other seed, nodes crash, links are cut and responses are lost. A test that does
// not finish is stopped by a virtual time limit or an instruction limit.
//
// # Usage
//
// Call Load and then Config.Run. Both may be called from any goroutine.
//
// # Where to start reading
//
// spec.go finds specs and their scripts, run.go runs one test on one cluster, lua.go
// defines the Lua test API, and report.go runs all tests and prints the results.
package spec

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/cli/shell"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/lint"
	"github.com/syncsh/syncsh/scripts"
)

// endings are the file name suffixes that mark a spec. A file with another name is also a
// spec if it calls test().
var endings = []string{"_spec.lua", "_test.lua"}

type File struct {
	Path    string
	Given   []string // the command-line arguments that select this spec: its scripts, then its path
	Source  string
	Scripts []command.Script
}

// Load reads specs, scripts and directories of specs. Each spec runs with the given
// scripts, the bundled objects that it mentions, and the script that it is named after. For
// example, lock_spec.lua runs with the lock.lua in its own or its parent directory. If
// paths contains only scripts, Load uses the specs named after them.
func Load(paths []string) ([]*File, error) {
	paths, err := expand(paths)
	if err != nil {
		return nil, err
	}
	var names []string
	var files []*File
	for _, path := range paths {
		read, err := deploy.ReadScripts([]string{path})
		if err != nil {
			return nil, err
		}
		isSpec, err := isSpec(path, read[0].Source)
		switch {
		case err != nil:
			return nil, err
		case isSpec:
			files = append(files, &File{Path: path, Source: read[0].Source})
		default:
			names = append(names, path)
		}
	}
	given, err := deploy.ReadScripts(names)
	if err != nil {
		return nil, err
	}
	if len(files) == 0 {
		if files, err = companions(names); err != nil {
			return nil, err
		}
	}
	for _, f := range files {
		if err := f.choose(given, names); err != nil {
			return nil, err
		}
	}
	return files, nil
}

// expand replaces each directory with the specs in it and in its spec subdirectory.
func expand(paths []string) (out []string, err error) {
	for _, path := range paths {
		info, err := os.Stat(path)
		if err != nil || !info.IsDir() {
			out = append(out, path)
			continue
		}
		n := len(out)
		for _, ending := range endings {
			for _, dir := range []string{path, filepath.Join(path, "spec")} {
				found, err := filepath.Glob(filepath.Join(dir, "*"+ending))
				if err != nil {
					return nil, &shell.UsageError{Text: err.Error()}
				}
				out = append(out, found...)
			}
		}
		if len(out) == n {
			return nil, &shell.UsageError{Text: fmt.Sprintf("%s: no specs in this directory; spec file names end in %s", path, strings.Join(endings, " or "))}
		}
		slices.Sort(out[n:])
	}
	return out, nil
}

// isSpec reports whether a file is a spec rather than a script.
func isSpec(path, source string) (bool, error) {
	named := slices.ContainsFunc(endings, func(e string) bool { return strings.HasSuffix(path, e) })
	if _, err := shell.CompileScript(path, source); err != nil {
		if named {
			return true, err
		}
		return false, nil // the error is reported when the scripts are checked
	}
	words, err := deploy.WordsOf(source)
	if err != nil {
		return false, err
	}
	if named && !words.Calls["test"] {
		return true, &shell.UsageError{Text: fmt.Sprintf(`%s: no tests found; define one with test("it counts", function(t) ... end)`, path)}
	}
	return words.Calls["test"], nil
}

// companions returns the specs that are named after the given scripts.
func companions(paths []string) (files []*File, err error) {
	for _, path := range paths {
		stem, found := strings.TrimSuffix(path, ".lua"), false
		dir, base := filepath.Split(stem)
		for _, ending := range endings {
			for _, at := range []string{stem + ending, filepath.Join(dir, "spec", base+ending)} {
				source, err := os.ReadFile(at)
				if err != nil || found {
					continue
				}
				if _, err := isSpec(at, string(source)); err != nil {
					return nil, err
				}
				files, found = append(files, &File{Path: at, Source: string(source)}), true
			}
		}
		if !found {
			return nil, &shell.UsageError{Text: fmt.Sprintf("%s: no tests found, and there is no %s in the same directory or in spec/", path, base+endings[0])}
		}
	}
	return files, nil
}

// choose selects the scripts that a spec runs with.
func (f *File) choose(given []command.Script, names []string) error {
	f.Given = append(slices.Clone(names), f.Path)
	f.Scripts = slices.Clone(given)
	has := func(name string) bool {
		return slices.ContainsFunc(f.Scripts, func(s command.Script) bool { return s.Name == name })
	}
	dir, base := filepath.Split(f.Path)
	for _, ending := range endings {
		stem, ok := strings.CutSuffix(base, ending)
		for _, at := range []string{filepath.Join(dir, stem+".lua"), filepath.Join(dir, "..", stem+".lua")} {
			if source, err := os.ReadFile(at); ok && err == nil && !has(stem+".lua") {
				s := command.Script{Name: stem + ".lua", Source: string(source)}
				if f.Scripts, err = deploy.WithModules(append(f.Scripts, s), s, filepath.Dir(at)); err != nil {
					return err
				}
			}
		}
	}
	// Ignore parse errors here; lint.Check reports them below.
	defined := map[string]bool{}
	for _, s := range f.Scripts {
		words, _ := deploy.WordsOf(s.Source)
		maps.Copy(defined, words.Objects)
	}
	words, _ := deploy.WordsOf(f.Source)
	for _, name := range slices.Sorted(maps.Keys(words.Names)) {
		if s, ok := scripts.Get(name + ".lua"); ok && !defined[name] && !has(s.Name) {
			f.Scripts = append(f.Scripts, s)
		}
	}
	if len(f.Scripts) == 0 { // a test need not use any object
		return nil
	}
	if findings := lint.Check(f.Scripts, nil); len(findings) > 0 {
		x := findings[0]
		return &shell.LuaError{Text: fmt.Sprintf("%s:%d:%d: %s", x.File, x.Line, x.Col, x.Text)}
	}
	return nil
}
