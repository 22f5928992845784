//go:build !js

package shell

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/lua/lualib"
	"github.com/syncsh/syncsh/internal/lua/luastd"
)

// ioLibrary implements Lua's io library and os.execute. gopher-lua's versions cannot be
// interrupted and block the whole Lua state, which would stall timers and lease renewals.
type ioLibrary struct {
	*Session
	meta          *lua.LTable
	input, output lua.LValue     // the default files
	buffered      map[*file]bool // flushed when the session closes
	temporary     []string       // removed when the session closes
}

// A fileMethod implements a Lua file method. The caller has already removed the file
// argument from the Lua stack.
type fileMethod func(l *lua.LState, f *file) int

var openModes = map[string]int{
	"r": os.O_RDONLY, "w": os.O_WRONLY | os.O_CREATE | os.O_TRUNC, "a": os.O_WRONLY | os.O_CREATE | os.O_APPEND,
	"r+": os.O_RDWR, "w+": os.O_RDWR | os.O_CREATE | os.O_TRUNC, "a+": os.O_RDWR | os.O_CREATE | os.O_APPEND,
}

func (s *Session) openIO(l *lua.LState) *ioLibrary {
	b := &ioLibrary{Session: s, meta: l.NewTable(), buffered: map[*file]bool{}}
	b.meta.RawSetString("__index", b.meta)
	b.meta.RawSetString("__tostring", l.NewFunction(fileText))
	for name, m := range map[string]fileMethod{
		"read": b.read, "write": b.write, "lines": b.fileLines, "flush": b.flush, "seek": b.seek, "setvbuf": b.setvbuf, "close": b.close,
	} {
		b.meta.RawSetString(name, l.NewFunction(func(l *lua.LState) int { return b.onFirst(l, m) }))
	}
	lib := setFunctions(l, l.GetGlobal("io").(*lua.LTable), luastd.Library{
		"open": b.open, "popen": b.luaPopen, "tmpfile": b.tmpfile, "lines": b.lines, "type": fileType,
		"read":   func(l *lua.LState) int { return b.on(l, fileIn(b.input), b.read) },
		"write":  func(l *lua.LState) int { return b.on(l, fileIn(b.output), b.write) },
		"flush":  func(l *lua.LState) int { return b.on(l, fileIn(b.output), b.flush) },
		"input":  func(l *lua.LState) int { return b.setDefault(l, &b.input, "r") },
		"output": func(l *lua.LState) int { return b.setDefault(l, &b.output, "w") },
		"close": func(l *lua.LState) int {
			l.Push(b.output) // becomes the first argument if none was given
			return b.onFirst(l, b.close)
		},
	})
	stdin := s.newFile(os.Stdin, tty.Stdin, true, false)
	stdin.closer = nil
	stdout, stderr := s.conf.Out, s.conf.Err
	if s.conf.World != nil { // a test spec captures the output of print, but not of io.write
		stdout, stderr = tty.Stdout, tty.Stderr
		if s.conf.WorldOut != nil {
			stdout = s.conf.WorldOut
		}
	}
	b.input, b.output = b.value(stdin), b.value(b.standard(stdout))
	lib.RawSetString("stdin", b.input)
	lib.RawSetString("stdout", b.output)
	lib.RawSetString("stderr", b.value(b.withWarnings(b.standard(stderr))))
	setFunctions(l, l.GetGlobal("os").(*lua.LTable), luastd.Library{"execute": b.execute, "remove": osRemove, "rename": osRename})
	return b
}

// standard wraps the session's stdout or stderr in a Lua file. Unlike print, the file
// passes cursor movement sequences through to the terminal.
func (b *ioLibrary) standard(w io.Writer) *file {
	if g, ok := w.(tty.Guard); ok {
		w = &tty.Canvas{Terminal: g.Terminal}
	}
	return &file{w: b.yieldingWriter(writerFunc(func(p []byte) (int, error) {
		return b.Session.output.writeTo(w, p)
	}))}
}

// withWarnings diverts the warnings that Lua code writes to f, as the built-in workers do, to
// Config.Report if that is set.
func (b *ioLibrary) withWarnings(f *file) *file {
	if b.conf.Report == nil {
		return f
	}
	return &file{w: writerFunc(func(p []byte) (int, error) {
		text, isWarning := strings.CutPrefix(string(p), "warning: ")
		text, isLine := strings.CutSuffix(text, "\n")
		if !isWarning || !isLine {
			return f.w.Write(p)
		}
		b.Report(diag.New(diag.LostError, "%s", text))
		return len(p), nil
	})}
}

// cleanUp flushes open files and deletes temporary ones after the last task has ended.
func (b *ioLibrary) cleanUp() {
	for f := range b.buffered {
		if err := f.flush(); err != nil {
			fmt.Fprintln(b.conf.Err, err)
		}
	}
	for _, name := range b.temporary {
		os.Remove(name)
	}
}

func (b *ioLibrary) value(f *file) lua.LValue { return &lua.LUserData{Value: f, Metatable: b.meta} }

func fileIn(v lua.LValue) *file { return unwrap[file](v) }

func checkFile(l *lua.LState) *file {
	f := fileIn(l.Get(1))
	if f == nil {
		l.ArgError(1, "file expected")
	}
	return f
}

// on calls m with exclusive use of f.
func (b *ioLibrary) on(l *lua.LState, f *file, m fileMethod) int {
	release, err := f.acquire(b.sched.current)
	b.must(l, err)
	defer release()
	if f.closed {
		l.RaiseError("attempt to use a closed file")
	}
	return m(l, f)
}

// onFirst calls m on the file passed as the first Lua argument.
func (b *ioLibrary) onFirst(l *lua.LState, m fileMethod) int {
	f := checkFile(l)
	l.Remove(1)
	return b.on(l, f, m)
}

// result is like fileResult, but raises an error if the task has been interrupted.
func (b *ioLibrary) result(l *lua.LState, v lua.LValue, err error) int {
	if b.sched.current.ctx.Err() != nil {
		b.Raise(l, clierr.ErrInterrupted)
	}
	return fileResult(l, v, err)
}

// fileResult returns v to Lua. If err is not nil, it returns (nil, message, errno) instead.
func fileResult(l *lua.LState, v lua.LValue, err error) int {
	if err == nil {
		return Return(l, v)
	}
	errno, ok := errors.AsType[syscall.Errno](err)
	if !ok {
		errno = 1
	}
	return Return(l, lua.LNil, lua.LString(err.Error()), lua.LNumber(errno))
}

func osRemove(l *lua.LState) int { return fileResult(l, lua.LTrue, os.Remove(l.CheckString(1))) }

func osRename(l *lua.LState) int {
	return fileResult(l, lua.LTrue, os.Rename(l.CheckString(1), l.CheckString(2)))
}

func (b *ioLibrary) openFile(name, mode string) (*file, error) {
	var f *os.File
	var err error
	b.sched.current.mayBlock(func() { f, err = os.OpenFile(name, openModes[mode], 0o600) }) // opening a FIFO blocks until its other end is opened
	if err != nil {
		return nil, err
	}
	return b.newFile(f, tty.NewReader(f), mode != "w" && mode != "a", mode != "r"), nil
}

func (b *ioLibrary) open(l *lua.LState) int {
	name, mode := l.CheckString(1), strings.Replace(l.OptString(2, "r"), "b", "", 1)
	if _, ok := openModes[mode]; !ok {
		l.ArgError(2, "invalid mode")
	}
	f, err := b.openFile(name, mode)
	return b.result(l, b.value(f), err)
}

func (b *ioLibrary) tmpfile(l *lua.LState) int {
	f, err := os.CreateTemp("", "")
	if err != nil {
		return b.result(l, nil, err)
	}
	b.temporary = append(b.temporary, f.Name())
	return Return(l, b.value(b.newFile(f, nil, true, true)))
}

func (b *ioLibrary) luaPopen(l *lua.LState) int {
	line, mode := l.CheckString(1), l.OptString(2, "r")
	if mode != "r" && mode != "w" {
		l.ArgError(2, "invalid mode")
	}
	f, err := b.popen(line, mode == "w")
	return b.result(l, b.value(f), err)
}

// execute implements os.execute. It returns 0 if the command succeeded and 1 otherwise.
func (b *ioLibrary) execute(l *lua.LState) int {
	cmd, status := shellCommand(l.CheckString(1)), 1
	cmd.Stdin, cmd.Stdout = os.Stdin, os.Stdout
	if cmd.Start() == nil && b.sched.current.awaitCommand(cmd) == 0 {
		status = 0
	}
	return b.result(l, lua.LNumber(status), nil)
}

// setDefault implements io.input and io.output.
func (b *ioLibrary) setDefault(l *lua.LState, current *lua.LValue, mode string) int {
	if name, ok := l.Get(1).(lua.LString); ok {
		f, err := b.openFile(string(name), mode)
		b.must(l, err)
		*current = b.value(f)
	} else if l.Get(1) != lua.LNil {
		checkFile(l)
		*current = l.Get(1)
	}
	return Return(l, *current)
}

func (b *ioLibrary) read(l *lua.LState, f *file) int {
	if f.r == nil {
		return b.result(l, nil, errors.New("file is not open for reading"))
	}
	if l.GetTop() == 0 {
		l.Push(lua.LString("l"))
	}
	top := l.GetTop()
	for i := 1; i <= top; i++ {
		format := l.Get(i)
		if format.Type() != lua.LTNumber {
			letters := strings.TrimPrefix(l.CheckString(i), "*")
			if strings.IndexAny(letters, "nal") != 0 {
				l.ArgError(i, "invalid format")
			}
			format = lua.LString(letters[:1])
		}
		v, err := f.read(format)
		if err == io.EOF {
			return i - 1 + Return(l, lua.LNil)
		} else if errors.Is(err, context.Canceled) && f.cmd != nil {
			return b.close(l, f) // terminates the command
		} else if err != nil {
			return i - 1 + b.result(l, nil, err)
		}
		l.Push(v)
	}
	return top
}

func (b *ioLibrary) lines(l *lua.LState) int {
	if l.Get(1) == lua.LNil {
		return b.iterate(l, fileIn(b.input), false)
	}
	f, err := b.openFile(l.CheckString(1), "r")
	b.must(l, err)
	return b.iterate(l, f, true)
}

func (b *ioLibrary) fileLines(l *lua.LState, f *file) int { return b.iterate(l, f, false) }

func (b *ioLibrary) iterate(l *lua.LState, f *file, closeAtEnd bool) int {
	next := func(l *lua.LState, f *file) int {
		l.SetTop(0)
		if b.read(l, f) > 1 {
			l.RaiseError("%s", l.Get(-2).String())
		}
		if l.Get(-1) == lua.LNil && closeAtEnd {
			f.closed = true
			f.closer.Close()
		}
		return 1
	}
	return Return(l, l.NewFunction(func(l *lua.LState) int { return b.on(l, f, next) }))
}

func (b *ioLibrary) write(l *lua.LState, f *file) int {
	if f.w == nil {
		return b.result(l, nil, errors.New("file is not open for writing"))
	}
	var all strings.Builder
	for i := 1; i <= l.GetTop(); i++ {
		text, ok := luastd.Text(lualib.AllDigits, l.Get(i))
		if !ok {
			l.TypeError(i, lua.LTString)
		}
		all.WriteString(text)
	}
	return b.result(l, lua.LTrue, f.write(all.String()))
}

func (b *ioLibrary) flush(l *lua.LState, f *file) int {
	return b.result(l, lua.LTrue, errors.Join(f.takeFailure(), f.flush()))
}

func (b *ioLibrary) seek(l *lua.LState, f *file) int {
	whence, ok := map[string]int{"set": io.SeekStart, "cur": io.SeekCurrent, "end": io.SeekEnd}[l.OptString(1, "cur")]
	if !ok {
		l.ArgError(1, "invalid option")
	}
	at, err := f.seek(l.OptInt64(2, 0), whence)
	return b.result(l, lua.LNumber(at), err)
}

// setvbuf implements file:setvbuf. Only the mode "full" enables buffering. The standard
// streams stay unbuffered, so that writes to them stay in order with print output.
func (b *ioLibrary) setvbuf(l *lua.LState, f *file) int {
	full := l.CheckOption(1, []string{"no", "line", "full"}) == 2
	err := f.flush()
	f.buffer = nil
	if full && f.w != nil && f.closer != nil {
		f.buffer, b.buffered[f] = bufio.NewWriter(f.w), true
	}
	return b.result(l, lua.LTrue, err)
}

// close implements file:close. It returns true to Lua, or the command's exit code if the
// file came from io.popen.
func (b *ioLibrary) close(l *lua.LState, f *file) int {
	f.closed = true
	if f.closer == nil {
		return fileResult(l, lua.LTrue, f.takeFailure())
	}
	delete(b.buffered, f)
	err := errors.Join(f.flush(), f.closer.Close())
	if f.cmd != nil {
		return b.result(l, lua.LNumber(b.sched.current.awaitCommand(f.cmd)), nil)
	}
	b.must(l, err)
	return fileResult(l, lua.LTrue, f.takeFailure())
}

func fileType(l *lua.LState) int {
	switch f := fileIn(l.Get(1)); {
	case f == nil:
		return Return(l, lua.LNil)
	case f.closed:
		return Return(l, lua.LString("closed file"))
	}
	return Return(l, lua.LString("file"))
}

func fileText(l *lua.LState) int {
	if checkFile(l).closed {
		return Return(l, lua.LString("file (closed)"))
	}
	return Return(l, lua.LString("file"))
}
