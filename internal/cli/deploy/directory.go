package deploy

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/yuin/gopher-lua/ast"
	"github.com/yuin/gopher-lua/parse"

	"github.com/syncsh/syncsh/internal/command"
)

// Expand replaces each directory in paths with the Lua files in it that define objects. It
// does not descend into subdirectories. It omits test specs and client scripts, and leaves
// modules for ReadScripts to find. A file of instances may be a client script too, so beside
// other scripts it is included only if they need it.
func Expand(paths []string) (files []string, err error) {
	var optional []string
	for _, path := range paths {
		found, err := luaFiles(path)
		if err != nil { // a file or a built-in script; ReadScripts reports anything else
			files = append(files, path)
			continue
		}
		found = slices.DeleteFunc(found, func(file string) bool {
			source, err := os.ReadFile(file)
			return isSpec(file) || err == nil && !meantForDeploy(string(source))
		})
		if len(found) == 0 {
			return nil, &ArgumentError{path + ": no Lua file in this directory defines an object"}
		}
		files = append(files, found...)
		if instances := slices.DeleteFunc(slices.Clone(found), func(file string) bool { return !holdsOnlyInstances(file) }); len(instances) < len(found) {
			optional = append(optional, instances...)
		}
	}
	return withoutUnneeded(files, optional), nil
}

// Others returns the Lua files in the directories among paths that are not specs, and that
// are not among the scripts that were read from those paths. Each is named by its path.
func Others(paths []string, read []command.Script) (others []command.Script, err error) {
	for _, path := range paths {
		files, _ := luaFiles(path) // none if it is not a directory
		for _, file := range slices.DeleteFunc(files, isSpec) {
			source, err := os.ReadFile(file)
			if err != nil {
				return nil, &ArgumentError{err.Error()}
			}
			if !slices.ContainsFunc(read, func(s command.Script) bool { return s.Source == string(source) }) {
				others = append(others, command.Script{Name: file, Source: string(source)})
			}
		}
	}
	return others, nil
}

// Specs returns the specs in and below the directories among paths, except for files that are
// in paths themselves. Each is named by its path.
func Specs(paths []string) (specs []command.Script, err error) {
	seen := map[string]bool{}
	for _, path := range paths {
		seen[filepath.Clean(path)] = true
	}
	for _, dir := range paths {
		files, _ := FilesBelow(dir) // Skipped reports a directory that is too large
		for _, file := range files {
			if !isSpec(file) || seen[file] || holdsObjects(file) || isBrokenLink(file) {
				continue
			}
			source, err := os.ReadFile(file)
			if err != nil {
				return nil, &ArgumentError{err.Error()}
			}
			seen[file], specs = true, append(specs, command.Script{Name: file, Source: string(source)})
		}
	}
	return specs, nil
}

// Skipped returns what a check of the directories among paths does not look at: the
// subdirectories with Lua files other than specs, type definitions and the scripts that were
// read, the files that end in .LUA or the like, and the object scripts and broken links that
// are named like specs. If a directory is too large to search, it is listed as DIR/...
func Skipped(paths []string, read []command.Script) (skipped []string) {
	given := func(path string) bool {
		return slices.ContainsFunc(paths, func(p string) bool { return filepath.Clean(p) == path })
	}
	for _, dir := range paths {
		files, complete := FilesBelow(dir)
		for _, file := range files {
			name := filepath.Dir(file) + string(filepath.Separator)
			switch ext := filepath.Ext(file); {
			case !strings.EqualFold(ext, ".lua") || given(file) || isSpec(file) && !holdsObjects(file) && !isBrokenLink(file):
				continue
			case ext != ".lua" || isSpec(file):
				name = file
			case given(filepath.Dir(file)):
				continue
			}
			if !slices.Contains(skipped, name) && needsCheck(file, read) {
				skipped = append(skipped, name)
			}
		}
		if !complete {
			skipped = append(skipped, filepath.Join(dir, "..."))
		}
	}
	return skipped
}

// omittedMax limits the files that Omitted names.
const omittedMax = 10

// Omitted returns the object scripts below the directories among paths that Expand leaves out,
// such as those in subdirectories. It skips a file that is named like a script that was read,
// since that is another version of it. If there are more than omittedMax, the last is "...".
func Omitted(paths []string, read []command.Script) (omitted []string) {
	for _, dir := range paths {
		files, _ := FilesBelow(dir)
		for _, file := range files {
			if !strings.EqualFold(filepath.Ext(file), ".lua") || slices.Contains(ScriptNames(read), filepath.Base(file)) || !needsCheck(file, read) || !holdsObjects(file) {
				continue
			}
			if len(omitted) == omittedMax {
				return append(omitted, "...")
			}
			omitted = append(omitted, file)
		}
	}
	return omitted
}

// OmittedText returns the warning about the files that Omitted found.
func OmittedText(files []string) string {
	return "not deployed: " + strings.Join(files, ", ") + "; to deploy them, pass them as arguments"
}

// holdsObjects reports whether a file is an object script, even if it is named like a spec.
func holdsObjects(file string) bool {
	source, _ := os.ReadFile(file)
	words, _ := WordsOf(string(source))
	return DefinesObjects(string(source)) && !words.Calls["test"] || OnlyInstances(string(source))
}

// needsCheck reports whether a Lua file holds code that is not among the scripts that were read.
func needsCheck(file string, read []command.Script) bool {
	source, err := os.ReadFile(file)
	return err != nil || !OnlyDefinitions(source) && !slices.ContainsFunc(read, func(s command.Script) bool { return s.Source == string(source) })
}

var metaAnnotation = regexp.MustCompile(`(?m)^---\s*@meta\b`)

// OnlyDefinitions reports whether a file holds type definitions for an editor.
func OnlyDefinitions(source []byte) bool { return metaAnnotation.Match(source) }

// searchedMax bounds the entries that FilesBelow visits, since the directory may be someone's home.
const searchedMax = 20_000

// FilesBelow returns the paths of the regular files and broken links below dir, except for hidden
// ones and those in node_modules.
// It follows symbolic links, unless they lead to dir, into it or above it. It
// returns none if dir is not a directory. complete is false if there were too many to list.
func FilesBelow(dir string) (files []string, complete bool) {
	searched := 0
	var roots []string // the resolved paths of dir and of the links that were followed
	var search func(dir string)
	search = func(dir string) {
		root, err := filepath.Abs(dir)
		if err == nil {
			root, err = filepath.EvalSymlinks(root)
		}
		root = strings.TrimSuffix(root, string(filepath.Separator)) + string(filepath.Separator)
		if err != nil || slices.ContainsFunc(roots, func(r string) bool { return strings.HasPrefix(root, r) || strings.HasPrefix(r, root) }) {
			return
		}
		roots = append(roots, root)
		_ = fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error { // the function returns no errors
			path := filepath.Join(dir, name)
			switch searched++; {
			case searched > searchedMax:
				return fs.SkipAll
			case err != nil || name == ".":
			case strings.HasPrefix(e.Name(), ".") || e.Name() == "node_modules":
				if e.IsDir() {
					return fs.SkipDir
				}
			case e.Type().IsRegular():
				files = append(files, path)
			case e.Type()&fs.ModeSymlink != 0:
				if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() || isBrokenLink(path) {
					files = append(files, path)
				} else {
					search(path)
				}
			}
			return nil
		})
	}
	search(dir)
	return files, searched <= searchedMax
}

// isBrokenLink reports whether path is a symbolic link that leads nowhere.
func isBrokenLink(path string) bool {
	_, notLink := os.Readlink(path)
	_, missing := os.Stat(path)
	return notLink == nil && missing != nil
}

// luaFiles returns the paths of the Lua files in a directory, except hidden ones.
func luaFiles(dir string) (files []string, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if name := e.Name(); strings.HasSuffix(name, ".lua") && !e.IsDir() && !strings.HasPrefix(name, ".") {
			files = append(files, filepath.Join(dir, name))
		}
	}
	return files, err
}

func isSpec(file string) bool {
	return strings.HasSuffix(file, "_spec.lua") || strings.HasSuffix(file, "_test.lua")
}

var definition = regexp.MustCompile(`\bobject\s*\(?\s*["']`)

// meantForDeploy is like DefinesObjects, but also recognises a script of instances, and one whose
// call to "object" is unusual or misspelt, by the methods that it defines.
func meantForDeploy(source string) bool {
	if DefinesObjects(source) || OnlyInstances(source) {
		return true
	}
	stmts, err := parse.Parse(strings.NewReader(PlainSource(source)), "script")
	if err != nil {
		return definition.MatchString(source)
	}
	return slices.ContainsFunc(stmts, func(stmt ast.Stmt) bool {
		def, ok := stmt.(*ast.FuncDefStmt)
		if !ok {
			return false
		}
		if _, ok := def.Name.Receiver.(*ast.AttrGetExpr); ok {
			return definesMethod(def)
		}
		return (def.Name.Method == "init" || def.Name.Method == "migrate") && !IsClient(source)
	})
}
