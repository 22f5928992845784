//go:build unix

package shell

import (
	"context"
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/shell/shelltest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// In each case, a Lua call blocks until a timer in the same script has created the file "go". The
// timer can run only if the blocked call yields to the script's other tasks, so a call that does
// not yield makes the test time out.
func TestBlockingCallsYield(t *testing.T) {
	const await = "until [ -e go ]; do sleep 0.01; done"
	for name, code := range map[string]string{
		"execute":     `assert(os.execute(AWAIT) == 0)`,
		"popen read":  `assert(io.popen(AWAIT .. "; echo a"):read("*a") == "a\n")`,
		"popen lines": `for line in io.popen(AWAIT .. "; echo a"):lines() do assert(line == "a") end`,
		"popen close": `assert(io.popen(AWAIT .. "; exit 3"):close() == 3)`,
		"popen write": `local p = io.popen(AWAIT .. "; cat >/dev/null", "w") assert(p:write(("x"):rep(1e6))) assert(p:close() == 0)`,
		"open a FIFO": `local p = io.popen(AWAIT .. "; echo a >fifo") assert(io.open("fifo"):read() == "a") p:close()`,
		"coroutine":   `assert(coroutine.wrap(function() return os.execute(AWAIT) end)() == 0)`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			if err := syscall.Mkfifo("fifo", 0o600); err != nil {
				t.Fatal(err)
			}
			s, _ := newTestSession(t, shelltest.New())
			ctx, cancel := context.WithTimeout(t.Context(), wiretest.Patience)
			defer cancel()
			code = `local AWAIT = ... after(0, function() io.open("go", "w"):close() end) ` + code
			if err := s.Run(ctx, "main.lua", code, []string{await}); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func TestFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	s, out := newTestSession(t, shelltest.New())
	for _, c := range []struct{ code, want string }{
		{`local f = io.open("a", "wb") print(f:write("one\r\n", 2, " ", 0.5, "\nrest"), f:close(), io.type(f), tostring(f), io.type(5))`, "true\ttrue\tclosed file\tfile (closed)\tnil"},
		{`local f = io.open("a") print(f:read("*l", "*n", "*n", 1, 0, "*a")) print(f:read("*a"), f:read(0), f:read())`, "one\t2\t0.5\t\n\t\trest\n\tnil\tnil"},
		{`local f = io.open("a", "r+") f:read(1) f:write("N") print(f:seek(), f:seek("set"), f:read(), f:seek("cur"), f:seek("end"))`, "2\t0\toNe\t5\t15"},
		{`local f = io.open("hex", "w+") f:write("0x10 12") f:seek("set") print(f:read("*n", "*n")) f:close()`, "16\t12"},
		{`io.output("a") io.write(("x"):rep(70000), "\n\n") io.close() io.output(io.stdout) for l in io.lines("a") do io.write(#l, ";") end`, "70000;0;"},
		{`io.input("a") print(#io.read(), io.input():close(), pcall(io.read))`, "70000\ttrue\tfalse\tmain.lua:1: attempt to use a closed file"},
		{`local f = io.tmpfile() f:setvbuf("full") f:write("b") f:seek("set") print(f:read("*a"))`, "b"},
		{`print(io.open("missing")) print((pcall(io.lines, "missing")))`, "nil\topen missing: no such file or directory\t2\nfalse"},
		{`print(io.open("a"):write("x")) print(io.stdout:read())`, "nil\tfile is not open for writing\t1\nnil\tfile is not open for reading\t1"},
		{`print(os.execute("true"), os.execute("exit 3"))`, "0\t1"},
		// When two tasks read from the same pipe, each of them gets whole lines.
		{`local p, got = io.popen("printf a; sleep 0.02; echo b; echo c"), nil
		  after(0, function() got = p:read() end)
		  local first = p:read() while not got do sleep(0.001) end print(first, got, p:close())`, "ab\tc\t0"},
		{`local f = io.open("unclosed", "w") f:setvbuf("full") f:write("kept")`, ""},
	} {
		if err := s.Run(t.Context(), "main.lua", c.code, nil); err != nil {
			t.Errorf("%s: %v", c.code, err)
		}
		if got := strings.TrimSuffix(out.Take(), "\n"); got != c.want {
			t.Errorf("%s: got %q, want %q", c.code, got, c.want)
		}
	}
	s.Close()
	if got, err := os.ReadFile("unclosed"); string(got) != "kept" {
		t.Errorf("a buffered file has %q after the session: %v", got, err)
	}
}

func TestBlockingCallsAreInterrupted(t *testing.T) {
	for _, code := range []string{
		`after(0, print) os.execute("exec sleep 1000")`,
		`after(0, print) io.popen("exec sleep 1000"):read()`,
		`after(0, print) io.popen("exec sleep 1000"):close()`,
		`print() while true do pcall(string.find, ("a"):rep(40), ("a*"):rep(20) .. "b") end`,
	} {
		s, out := newTestSession(t, shelltest.New())
		ctx, cancel := context.WithCancel(t.Context())
		go func() { <-out.Written; cancel() }()
		if err := s.Run(ctx, "main.lua", code, nil); err != clierr.ErrInterrupted {
			t.Errorf("%s: %v", code, err)
		}
	}
}

func TestInterruptedWriteMayApply(t *testing.T) {
	for code, want := range map[string]error{"counter:inc()": ErrInterruptedWrite, "counter:get()": clierr.ErrInterrupted} {
		f := shelltest.New()
		f.Held = make(chan func(), 1)
		s, _ := newTestSession(t, f)
		ctx, cancel := context.WithCancel(t.Context())
		go func() { <-f.Held; cancel() }()
		if err := s.Run(ctx, "main.lua", code, nil); err != want || !errors.Is(err, clierr.ErrInterrupted) {
			t.Errorf("%s: %v", code, err)
		}
	}
}
