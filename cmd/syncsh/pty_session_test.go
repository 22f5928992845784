//go:build unix

package main

import (
	"os"
	"os/exec"
	"sync"
	"testing"

	"github.com/creack/pty"
)

// inShell runs a shell command as the leader of a new terminal session.
func inShell(t *testing.T, args ...string) (*person, *exec.Cmd) {
	t.Helper()
	cmd := exec.Command("sh", args...)
	cmd.Dir = t.TempDir()
	cmd.Env = append(os.Environ(), "XDG_STATE_HOME="+cmd.Dir, "TERM=xterm", "PS1=shell$ ", "ENV=")
	tty, err := pty.StartWithSize(cmd, &pty.Winsize{Rows: 24, Cols: 80})
	if err != nil {
		t.Skipf("no pseudo-terminal here: %v", err)
	}
	p := &person{t: t, tty: tty}
	p.cond = sync.NewCond(&p.mu)
	t.Cleanup(func() {
		tty.Close()
		cmd.Process.Kill() // stops the process if the test fails before it has exited
	})
	go p.look()
	return p, cmd
}

func TestCtrlZWithoutJobControl(t *testing.T) {
	p, cmd := inShell(t, "-c", "syncsh; :")
	p.sees(prompt)
	p.types("\x1a")
	p.sees(prompt)
	p.enters("5600+78", "5678\n")
	p.types("\x04")
	p.leaves(cmd)
}

func TestCtrlZWithJobControl(t *testing.T) {
	p, cmd := inShell(t, "-i")
	p.sees("shell$ ")
	p.types("syncsh\r")
	p.sees(prompt)
	p.types("5600\x1a")
	p.sees("shell$ ")
	p.types("fg\r")
	p.sees(prompt + "5600")
	p.enters("+78", "5678\n")
	p.types("\x04")
	p.sees("shell$ ")
	p.types("\x04")
	p.leaves(cmd)
}

// When the REPL's standard output is redirected to a file, the file gets only the results, and the
// prompt stays on the terminal.
func TestPromptStaysOnTheTerminal(t *testing.T) {
	p, cmd := inShell(t, "-c", "syncsh >out")
	p.sees(prompt)
	p.enters("error('a' .. 'b')", "ab\n")
	p.types("counter:inc(5)\r")
	p.sees("\n" + prompt)
	p.types("\x04")
	p.leaves(cmd)
	if got, err := os.ReadFile(cmd.Dir + "/out"); string(got) != "5\n" {
		t.Errorf("the file has %q, %v", got, err)
	}
}

func TestSavingRestoresDroppedObject(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	const script = "local N = object 'n'\nfunction N.query:six() return 6 end\n"
	save(t, dir+"/n.lua", "object 'n'\n")
	p, cmd := sit(t, "dev", "--nodes", "1", dir)
	p.sees("> ")
	save(t, dir+"/n.lua", script)
	p.sees("deployed n.lua\n")
	p.types(".drop n\r")
	p.sees("[y/N] ")
	p.enters("y", "dropped n\n")
	save(t, dir+"/n.lua", script)
	p.sees("deployed n.lua\n")
	p.enters("n:six()", "\n6\n")
	p.leave(cmd)
}
