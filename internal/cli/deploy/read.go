package deploy

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/catalog"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/scripts"
)

// ArgumentError is returned when the user names a file or object that cannot be used.
type ArgumentError struct{ Text string }

func (e *ArgumentError) Error() string { return e.Text }

// ReadScripts reads script files and names each script after its file. A name such as queue
// refers to the built-in queue.lua, if IsBuiltIn says so. Required modules are appended.
func ReadScripts(files []string) ([]command.Script, error) {
	c, err := collect(files, nil)
	if err != nil {
		return nil, err
	}
	return c.scripts, nil
}

// collect is like ReadScripts, but also matches modules against deployed names.
func collect(files, deployed []string) (*collection, error) {
	out := make([]command.Script, 0, len(files))
	for _, f := range files {
		read, err := readScript(f, readSource)
		if err != nil {
			return nil, err
		}
		out = append(out, read)
	}
	c := &collection{scripts: out, modules: findModules(out)}
	dirs := c.nameModules(files, deployed)
	for i, read := range out {
		if slices.ContainsFunc(out[:i], func(s command.Script) bool { return s.Name == read.Name }) {
			return nil, &ArgumentError{fmt.Sprintf("two scripts are named %s", read.Name)}
		}
	}
	for i, dir := range dirs {
		if filepath.Base(files[i]) == packageFile && !strings.HasSuffix("."+out[i].Name, "."+packageFile) {
			c.packages = append(c.packages, out[i].Name)
		}
		if err := c.addModules(out[i], dir); err != nil {
			return nil, err
		}
	}
	return c, c.addPackages()
}

// ReadFile reads one file as ReadScripts does, but without its modules. It may be a spec or client code.
func ReadFile(file string) (command.Script, error) { return readScript(file, ReadLua) }

func readScript(file string, read func(path string) ([]byte, error)) (command.Script, error) {
	if IsBuiltIn(".", file) {
		s, _ := scripts.Get(file + ".lua")
		return s, nil
	}
	source, err := read(file)
	switch {
	case IsTooLarge(err):
		return command.Script{}, err
	case errors.Is(err, os.ErrNotExist):
		return command.Script{}, &ArgumentError{err.Error() + suggestScript(file)}
	case err != nil:
		return command.Script{}, &ArgumentError{err.Error()}
	}
	return command.Script{Name: filepath.Base(file), Source: string(source)}, nil
}

func ScriptNames(scripts []command.Script) []string {
	names := make([]string, len(scripts))
	for i, sc := range scripts {
		names[i] = sc.Name
	}
	return names
}

// suggestScript returns a "did you mean" hint for a missing file. The candidates are
// similarly named Lua files in the same directory and the built-in scripts.
func suggestScript(file string) string {
	if target, err := os.Readlink(file); err == nil {
		return "; it is a broken link to " + target
	}
	var names []string
	for _, s := range scripts.All() {
		names = append(names, strings.TrimSuffix(s.Name, ".lua"))
	}
	if _, err := os.Stat(file + ".lua"); err == nil {
		return fmt.Sprintf("; did you mean '%s.lua'?", file)
	}
	dir, base := filepath.Split(strings.TrimSuffix(file, ".lua"))
	entries, _ := os.ReadDir(filepath.Clean(dir)) // on error, suggest only built-in scripts
	var beside []string
	for _, e := range entries {
		if stem, ok := strings.CutSuffix(e.Name(), ".lua"); ok {
			beside = append(beside, stem)
		}
	}
	if best, edits := catalog.Closest(base, slices.Concat(beside, names)); edits <= 2 && slices.Contains(beside, best) {
		return fmt.Sprintf("; did you mean '%s.lua'?", dir+best)
	}
	return catalog.Suggest(dir+base, names)
}
