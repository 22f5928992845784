package shell

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"syscall"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/lua/lualib"
)

// readBufferBytes is the size of a file's read buffer. Each refill yields to other tasks.
const readBufferBytes = 32 << 10

// file is a Lua file handle. Its reads and writes yield to other tasks.
type file struct {
	r      *bufio.Reader // nil if the file is not readable
	w      io.Writer     // nil if the file is not writable
	buffer *bufio.Writer // buffers w; set by file:setvbuf
	seeker io.Seeker     // nil unless this is a regular file
	closer io.Closer     // nil for the standard streams, which stay open
	cmd    *exec.Cmd     // set by io.popen
	failed error         // the error of an unbuffered write, until flush or close has reported it too
	closed bool
	busy   chan struct{} // non-nil while a task uses the file; closed when that task releases it
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

// newFile wraps an open file. Unless f is a regular file, reads use the stream argument.
func (s *Session) newFile(f *os.File, stream *tty.Reader, readable, writable bool) *file {
	out := &file{closer: f}
	if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
		out.seeker = f
	} else if err == nil && info.Mode()&os.ModeCharDevice != 0 && writable && tty.Is(f) {
		out.w = s.yieldingWriter(&tty.Canvas{Terminal: f})
	}
	if writable && out.w == nil {
		out.w = s.yieldingWriter(f)
	}
	if readable && out.seeker == nil {
		out.r = s.yieldingReader(stream.ReadUntil)
	} else if readable {
		out.r = s.yieldingReader(func(_ <-chan struct{}, p []byte) (int, error) { return f.Read(p) })
	}
	return out
}

func (s *Session) yieldingReader(read func(done <-chan struct{}, p []byte) (int, error)) *bufio.Reader {
	return bufio.NewReaderSize(readerFunc(func(p []byte) (n int, err error) {
		t := s.sched.current
		done := t.ctx.Done()
		t.block(func() { n, err = read(done, p) })
		return n, err
	}), readBufferBytes)
}

func (s *Session) yieldingWriter(w io.Writer) io.Writer {
	return writerFunc(func(p []byte) (n int, err error) {
		if t := s.sched.current; t != nil {
			t.mayBlock(func() { n, err = w.Write(p) })
			return n, err
		}
		return w.Write(p) // the session is closing
	})
}

// acquire waits until no other task is in the middle of an operation on f.
func (f *file) acquire(t *task) (release func(), err error) {
	for f.busy != nil {
		busy, done := f.busy, t.ctx.Done()
		t.block(func() {
			select {
			case <-busy:
			case <-done:
			}
		})
		if t.ctx.Err() != nil {
			return nil, clierr.ErrInterrupted
		}
	}
	f.busy = make(chan struct{})
	return func() { close(f.busy); f.busy = nil }, nil
}

// read reads one value in a format accepted by Lua's file:read. It returns io.EOF at the
// end of the file.
func (f *file) read(format lua.LValue) (lua.LValue, error) {
	if err := f.flush(); err != nil {
		return nil, err
	}
	if n, ok := format.(lua.LNumber); ok {
		if _, err := f.r.Peek(1); err != nil {
			return nil, err
		}
		b, err := io.ReadAll(io.LimitReader(f.r, int64(min(n, 1<<53))))
		return lua.LString(b), err
	}
	switch format {
	case lua.LString("a"):
		b, err := io.ReadAll(f.r)
		return lua.LString(b), err
	case lua.LString("n"):
		var n float64
		_, err := fmt.Fscan(f.r, &n)
		if bad, ok := errors.AsType[*strconv.NumError](err); ok { // Go reads 0x10, but then requires an exponent
			if n, ok := lualib.ParseNumber(bad.Num); ok {
				return lua.LNumber(n), nil
			}
		}
		return lua.LNumber(n), err
	}
	line, err := f.r.ReadString('\n')
	if err == io.EOF && line != "" {
		return lua.LString(line), nil
	}
	return lua.LString(strings.TrimSuffix(strings.TrimSuffix(line, "\n"), "\r")), err
}

func (f *file) write(text string) (err error) {
	if f.r != nil && f.seeker != nil && f.r.Buffered() > 0 {
		_, err = f.seek(0, io.SeekCurrent)
	}
	if err == nil && f.buffer != nil {
		_, err = f.buffer.WriteString(text)
	} else if err == nil {
		_, err = io.WriteString(f.w, text)
		f.failed = cmp.Or(f.failed, err)
	}
	return err
}

// takeFailure returns the error of an earlier write, once. Lua 5.1 buffers writes, so programs
// often check only the result of flush or close.
func (f *file) takeFailure() error {
	err := f.failed
	f.failed = nil
	return err
}

func (f *file) flush() error {
	if f.buffer == nil {
		return nil
	}
	return f.buffer.Flush()
}

func (f *file) seek(offset int64, whence int) (int64, error) {
	if f.seeker == nil {
		return 0, syscall.ESPIPE
	}
	if err := f.flush(); err != nil {
		return 0, err
	}
	unread := 0
	if f.r != nil {
		unread = f.r.Buffered()
	}
	if whence == io.SeekCurrent {
		offset -= int64(unread)
	}
	at, err := f.seeker.Seek(offset, whence)
	if err == nil && unread > 0 {
		_, err = f.r.Discard(unread)
	}
	return at, err
}

func shellCommand(line string) *exec.Cmd {
	cmd := exec.Command("/bin/sh", "-c", line)
	if runtime.GOOS == "windows" {
		cmd = exec.Command("cmd.exe", "/c", line)
	}
	cmd.Stderr = os.Stderr
	return cmd
}

func (s *Session) popen(line string, write bool) (*file, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	cmd := shellCommand(line)
	ours := r
	theirs := w
	cmd.Stdout = w
	if write {
		cmd.Stdin = r
		cmd.Stdout = os.Stdout
		ours = w
		theirs = r
	}
	defer theirs.Close()
	if err := cmd.Start(); err != nil {
		return nil, errors.Join(err, ours.Close())
	}
	f := s.newFile(ours, tty.NewReader(ours), !write, write)
	f.cmd = cmd
	return f, nil
}

// awaitCommand waits for a command while other tasks run, and returns its exit code. If the
// task is interrupted, awaitCommand signals the command but keeps waiting. Otherwise, the
// script could release a lock while the command is still running.
func (t *task) awaitCommand(cmd *exec.Cmd) int {
	defer context.AfterFunc(t.ctx, func() {
		if cmd.Process.Signal(syscall.SIGTERM) != nil { // Windows has no such signal
			_ = cmd.Process.Kill()
		}
	})()
	t.block(func() { _ = cmd.Wait() }) // the exit code reports any failure
	return cmd.ProcessState.ExitCode()
}
