package spec

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/lint"
)

// This file warns if a spec tests another version of a module or script than the one that was meant.

// checkRequired warns if the file that a spec's require has found differs from the module of that
// name nearest to the spec. Like all client code, a spec searches the working directory.
func (p *testRun) checkRequired(module, file, source string) {
	for _, dir := range scriptDirs(p.file.Path) {
		path := filepath.Join(dir, strings.ReplaceAll(module, ".", "/")+".lua")
		nearest, err := os.ReadFile(path)
		if err != nil {
			continue
		}
		if string(nearest) != source {
			p.warn(fmt.Sprintf("%s: require loads %s, not the different %s; change the working directory or package.path", p.file.Path, filepath.Clean(file), path))
		}
		return
	}
}

// warnOfUnusedModules warns of each module on the command line that no spec or script requires.
// The given scripts start with those that were read from paths.
func warnOfUnusedModules(files []*File, given []command.Script, paths []string) {
	for i, path := range paths {
		if deploy.OnlyModule(given[i]) && !slices.ContainsFunc(files, func(f *File) bool { return f.requires(given[i].Source) }) {
			files[0].Warnings = append(files[0].Warnings, path+" may be untested: no require in a spec or script leads to that file")
		}
	}
}

// warnOfUnusedScripts is like warnOfUnusedModules, for scripts whose objects nothing else names.
func warnOfUnusedScripts(files []*File, given []command.Script, paths []string) {
	for i, path := range paths {
		_, defines := objectsOf(given[i].Source)
		objects := slices.Sorted(maps.Keys(defines))
		if len(objects) > 0 && !slices.ContainsFunc(files, func(f *File) bool { return f.mentions(objects, given[i]) }) {
			files[0].Warnings = append(files[0].Warnings, path+" may be untested: no spec or other script names "+strings.Join(objects, " or "))
		}
	}
}

// mentions reports whether the spec, its helpers, or its scripts other than own contain one of the names.
func (f *File) mentions(names []string, own command.Script) bool {
	sources := append(helpersOf(f.Source, scriptDirs(f.Path)), f.Source)
	for _, s := range f.Scripts {
		if s != own {
			sources = append(sources, s.Source)
		}
	}
	return slices.ContainsFunc(names, func(name string) bool {
		return slices.ContainsFunc(sources, regexp.MustCompile(`\b`+regexp.QuoteMeta(name)+`\b`).MatchString)
	})
}

// requires reports whether the spec or one of its scripts requires a module with this source.
func (f *File) requires(source string) bool {
	for _, s := range f.Scripts {
		for _, r := range lint.Requires(s) {
			if slices.Contains(f.Scripts, command.Script{Name: r.Module + ".lua", Source: source}) {
				return true
			}
		}
	}
	return slices.Contains(helpersOf(f.Source, scriptDirs(f.Path)), source)
}
