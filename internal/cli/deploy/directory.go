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
// modules for ReadScripts to find.
func Expand(paths []string) (files []string, err error) {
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
	}
	return files, nil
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

// Skipped returns what a check of the directories among paths does not look at: the
// subdirectories with Lua files other than specs, type definitions and the scripts that were
// read, the files that end in .LUA or the like, and the disguised entries.
// If a directory is too large to search, it
// is listed as DIR/...
func Skipped(paths []string, read []command.Script) (skipped []string) {
	given := func(path string) bool {
		return slices.ContainsFunc(paths, func(p string) bool { return filepath.Clean(p) == path })
	}
	for _, dir := range paths {
		files, complete := FilesBelow(dir)
		for _, file := range files {
			name := filepath.Dir(file) + string(filepath.Separator)
			switch ext := filepath.Ext(file); {
			case !strings.EqualFold(ext, ".lua") || isSpec(file) || given(file):
				continue
			case ext != ".lua":
				name = file
			case given(filepath.Dir(file)):
				continue
			}
			if !slices.Contains(skipped, name) && needsCheck(file, read) {
				skipped = append(skipped, name)
			}
		}
		skipped = append(skipped, slices.DeleteFunc(disguised(dir), given)...)
		if !complete {
			skipped = append(skipped, filepath.Join(dir, "..."))
		}
	}
	return skipped
}

// disguised returns the entries of dir that hold scripts, but are passed over for their name or
// type: an object script such as ab_test.lua, and a symbolic link to a directory of Lua files.
func disguised(dir string) (paths []string) {
	entries, _ := os.ReadDir(dir) // none if it is not a directory
	for _, e := range entries {
		switch path := filepath.Join(dir, e.Name()); {
		case strings.HasPrefix(e.Name(), "."):
		case strings.HasSuffix(path, "_test.lua"):
			if source, err := os.ReadFile(path); err == nil && DefinesObjects(string(source)) {
				paths = append(paths, path)
			}
		case e.Type()&fs.ModeSymlink != 0:
			if files, _ := luaFiles(path); len(files) > 0 {
				paths = append(paths, path)
			}
		}
	}
	return paths
}

// needsCheck reports whether a Lua file holds code that is not among the scripts that were read.
func needsCheck(file string, read []command.Script) bool {
	source, err := os.ReadFile(file)
	return err != nil || !definitionsOnly.Match(source) && !slices.ContainsFunc(read, func(s command.Script) bool { return s.Source == string(source) })
}

// definitionsOnly matches a file of type definitions for an editor.
var definitionsOnly = regexp.MustCompile(`(?m)^---\s*@meta\b`)

// searchedMax bounds the entries that FilesBelow visits, since the directory may be someone's home.
const searchedMax = 20_000

// FilesBelow returns the paths of the regular files below dir, except for hidden ones and those
// in node_modules. It returns none if dir is not a directory. complete is false if there were
// too many to list.
func FilesBelow(dir string) (files []string, complete bool) {
	searched := 0
	_ = fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error { // the function returns no errors
		switch searched++; {
		case searched > searchedMax:
			return fs.SkipAll
		case err != nil || name == ".":
		case strings.HasPrefix(e.Name(), ".") || e.Name() == "node_modules":
			if e.IsDir() {
				return fs.SkipDir
			}
		case e.Type().IsRegular():
			files = append(files, filepath.Join(dir, name))
		}
		return nil
	})
	return files, searched <= searchedMax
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

// meantForDeploy is like DefinesObjects, but also recognises a script whose call to "object"
// is unusual or misspelt, by the methods that it defines.
func meantForDeploy(source string) bool {
	if DefinesObjects(source) {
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
		if receiver, ok := def.Name.Receiver.(*ast.AttrGetExpr); ok {
			key, _ := receiver.Key.(*ast.StringExpr)
			return key != nil && (key.Value == "replicated" || key.Value == "query")
		}
		return (def.Name.Method == "init" || def.Name.Method == "migrate") && !IsClient(source)
	})
}
