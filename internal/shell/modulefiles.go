package shell

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/textfile"
)

// SearchLast makes require look in a directory for the modules that it finds nowhere else. Call it
// from Config.Open or from a task.
func (s *Session) SearchLast(dir string) {
	if !slices.Contains(s.moduleDirs, dir) {
		s.moduleDirs = append(s.moduleDirs, dir)
	}
}

// RunFile is like Run, for a script that was read from a file. It can require the modules beside
// that file, and beside the target of a symbolic link.
func (s *Session) RunFile(ctx context.Context, path, src string, args []string) error {
	err := s.do(ctx, func(*task) error {
		s.SearchLast(filepath.Dir(path))
		if target, err := filepath.EvalSymlinks(path); err == nil {
			s.SearchLast(filepath.Dir(target))
		}
		return nil
	})
	if err != nil {
		return err
	}
	return s.Run(ctx, filepath.Base(path), src, args)
}

// loadPackage is the loader with which Lua's require searches package.path.
func (s *Session) loadPackage(l *lua.LState) int {
	module := l.CheckString(1)
	var files []string
	for pattern := range strings.SplitSeq(lua.LVAsString(l.GetField(l.GetGlobal("package"), "path")), ";") {
		files = append(files, strings.ReplaceAll(pattern, "?", modulePath(module)))
	}
	return s.loadFirst(l, module, files)
}

// loadLast is the loader for NAME/init.lua, and for the directories of SearchLast. It gives way to
// later, the loaders that the program has added after it.
func (s *Session) loadLast(l *lua.LState, later []lua.LValue) int {
	module := l.CheckString(1)
	stem := modulePath(module)
	files := []string{filepath.Join(stem, "init.lua")}
	for _, dir := range s.moduleDirs {
		if dir != "." { // package.path decides whether NAME.lua is looked for there
			files = append(files, filepath.Join(dir, stem+".lua"), filepath.Join(dir, stem, "init.lua"))
		}
	}
	if slices.ContainsFunc(files, fileExists) { // otherwise require calls them next
		for _, loader := range later {
			l.Push(loader)
			l.Push(lua.LString(module))
			l.Call(1, 1)
			if l.Get(-1).Type() == lua.LTFunction {
				return 1
			}
		}
	}
	return s.loadFirst(l, module, files)
}

// loadFirst returns to Lua the chunk of the first file that can be read, or else the reasons why
// none can.
func (s *Session) loadFirst(l *lua.LState, module string, files []string) int {
	var missing strings.Builder
	for _, file := range files {
		source, err := textfile.ReadFile(file)
		if err != nil {
			missing.WriteString("\n\t" + err.Error())
			continue
		}
		s.required[module] = moduleFile{file, string(source)}
		proto, err := compileModule(file, string(source))
		if err != nil {
			l.RaiseError("%s", err.Error())
		}
		s.Review(file, 1, string(source))
		return Return(l, l.NewFunctionFromProto(proto))
	}
	return Return(l, lua.LString(missing.String()))
}

func modulePath(module string) string {
	return strings.ReplaceAll(module, ".", string(os.PathSeparator))
}

func fileExists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
