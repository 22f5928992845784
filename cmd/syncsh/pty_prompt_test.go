//go:build unix

package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

func writeFile(t *testing.T, file, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
}

func TestPromptRedeploysOnSave(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	const script = "local step = require 'lib.step'\nlocal N = object 'n'\nfunction N:init() self.n = 0 end\nfunction N.replicated:up() self.n = self.n + step.by return self.n end\n"
	writeFile(t, dir+"/n.lua", script)
	writeFile(t, dir+"/lib/step.lua", "return {by = 1}\n")
	p, cmd := startREPL(t, "dev", "--nodes", "1", dir)
	p.awaitText("> ")
	p.enterLine("n:up()", "\n1\n")
	writeFile(t, dir+"/lib/step.lua", "return {by = 10}\n")
	p.awaitText("deployed lib.step.lua\n")
	p.enterLine("n:up()", "\n11\n")
	writeFile(t, dir+"/n.lua", script+"x = = 1\n")
	p.awaitText("not deployed: ")
	p.awaitText("    5 | x = = 1\n")
	p.enterLine("n:up()", "\n21\n")
	writeFile(t, dir+"/n.lua", script+"function N.query:twice() return 2 * self.n end\n")
	p.awaitText("deployed n.lua\n")
	p.enterLine("n:twice()", "\n42\n")
	writeFile(t, dir+"/m.lua", "object 'm'\n")
	p.awaitText("deployed m.lua\n")
	p.exitREPL(cmd)
}

func TestPromptAsksBeforeLosing(t *testing.T) {
	t.Parallel()
	p, cmd := startREPL(t)
	p.awaitText(prompt)
	const retyped = "\x1b[200~local C = object 'counter'\rfunction C.query:get() return 'new' end\x1b[201~\r"
	for _, k := range []struct{ answer, outcome, get string }{{"", "not deployed", "0"}, {"y", "deployed counter.lua", `"new"`}} {
		p.typeKeys(retyped)
		p.awaitText("counter: removes methods add, inc")
		p.awaitText("Deploy anyway? [y/N] ")
		p.enterLine(k.answer, k.outcome)
		p.enterLine("counter:get()", "\n"+k.get+"\n")
	}
	// Deploying the same script again removes no methods, so the REPL does not ask for
	// confirmation.
	p.typeKeys(retyped)
	p.awaitText("deployed counter.lua\n" + prompt)

	p.enterLine("object('mine', 'kv'):set('a', 1)", "\nnil\n")
	p.typeKeys(".drop mine\r")
	p.awaitText("permanently deletes mine, its state (count, data)")
	p.awaitText("[y/N] ")
	p.typeKeys("\x03")
	p.awaitText("not dropped\n" + prompt)
	p.enterLine("mine:get('a')", "\n1\n")
	p.exitREPL(cmd)
}

func TestPromptRemembers(t *testing.T) {
	t.Setenv("PAGER", "tail -n 2")
	p, cmd := startREPL(t)
	p.awaitText(prompt)
	p.enterLine("counter:inc(20)", "\n20\n")
	p.enterLine("nil", "\nnil\n")
	p.enterLine("_ + 1", "\n21\n")
	p.enterLine("counter:inc(300)", "\n320\n")
	p.enterLine("counter:inc(300)", "\n620\n")
	p.enterLine("_ * 2", "\n1240\n")

	const up, down = "\x1b[A", "\x1b[B"
	// Pressing Up goes through the earlier inputs that start with "cou". It skips duplicates and
	// stops at the oldest one.
	p.enterLine("cou"+up+up+up, "\n640\n")
	p.enterLine("_"+up+up+down, "\n1280\n")
	p.enterLine("_"+up+down+" + 5", "\n1285\n")
	p.enterLine(".history 2", "\n_ * 2\n_ + 5\n")
	p.enterLine(".history (20", "\ncounter:inc(20)\ncounter:inc(20)\n")

	// The REPL truncates this table after its first rows, which are narrow. The REPL command .page
	// must show the whole table, including rows 90 to 99, which are wider than the terminal.
	p.enterLine("t = {} for i = 1, 99 do t[i] = {id = i, name = ('x'):rep(i < 90 and 1 or 90)} end return t", "\nid  name\n", "truncated")
	p.enterLine(".page", "\n99  "+strings.Repeat("x", 90))
	p.exitREPL(cmd)
}

func TestPromptEditsBlocks(t *testing.T) {
	editor := t.TempDir() + "/editor"
	writeFile(t, editor, "#!/bin/sh\nsed s/wrong/right/ \"$1\" >\"$1.new\" && mv \"$1.new\" \"$1\"\n")
	t.Setenv("EDITOR", editor)
	p, cmd := startREPL(t)
	p.awaitText(prompt)
	block := func(lines ...string) {
		for _, line := range lines {
			p.typeKeys(line + "\r")
			p.awaitText("\n" + strings.Repeat(" ", len(prompt)-4) + "... ")
		}
	}
	block("if kv then", "endless = [[", "a]]", "pcall(print, {", "#endless,", "})", "else", "x = 1")
	p.enterLine("end", "\n{1}\n")
	p.enterLine(".history 1", "\nif kv then\n  endless = [[\na]]\n  pcall(print, {\n    #endless,\n  })\nelse\n  x = 1\nend\n")

	block("do", "s = 'wrong'")
	p.enterLine("print(s) end\x0f", "\nright\n")
	block("do", "s = 'wrong' .. 2", ".edit")
	p.enterLine("print(s) end", "\nright2\n")
	p.exitREPL(cmd)
}

// This test connects the REPL to a separate cluster and checks two things. First, a watch must
// survive an outage of the cluster. Second, someone else may deploy a script while the REPL command
// .edit has it open. The REPL must then not overwrite that deploy without asking.
func TestPromptOnCluster(t *testing.T) {
	dir, addr := t.TempDir(), wiretest.Addrs(t, 1)[0]
	writePriceScript := func(n string) {
		writeFile(t, dir+"/price.lua", "local P = object 'price'\nfunction P.query:get() return "+n+" end\nfunction P.replicated:set(n) self.n = n end\n")
	}
	writePriceScript("1")
	start := func(logLine string) *exec.Cmd {
		node, cmd := startREPL(t, "node", "--addr", addr, "--expect", "1", "--name", "n1", "--data", dir+"/data", dir+"/price.lua")
		node.awaitText(logLine)
		return cmd
	}
	node := start("msg=deployed") // until the object exists, watch takes 'price.n' for a topic
	writeFile(t, dir+"/editor", "#!/bin/sh\ngrep -q mine \"$1\" && exit\nsyncsh deploy -c "+addr+" "+dir+"/price.lua >/dev/null && echo '-- mine' >>\"$1\"\n")
	t.Setenv("EDITOR", dir+"/editor")
	t.Setenv("TMPDIR", t.TempDir())
	p, cmd := startREPL(t, "repl", "-c", addr, "--timeout", "3s")
	p.awaitText("> ")
	p.enterLine("watch('price.n', function(n) print('n is', n) end)", "n is\tnil\n")
	_ = node.Process.Kill()
	_ = node.Wait()
	p.awaitText("; retrying\n")
	start("msg=ready")
	// The watch and the prompt reconnect independently, so accept their output in either order.
	p.await(func() bool {
		plain := controlSequences.ReplaceAll(p.unmatched, nil)
		return bytes.Contains(plain, []byte("n is\tnil\n")) && bytes.Contains(plain, []byte("reconnected"))
	}, func() string { return "did not reconnect: " + string(p.unmatched) })
	p.enterLine("price:set(7)", "n is\t7\n")

	writePriceScript("2")
	p.enterLine(".edit price", "to resume editing\n", "your text is saved in ")
	p.enterLine("price:get()", "\n2\n")
	if saved, _ := filepath.Glob(os.TempDir() + "/syncsh-edit-*/price.lua"); len(saved) != 1 {
		t.Errorf("saved: %q", saved)
	} else if text, err := os.ReadFile(saved[0]); !bytes.HasSuffix(text, []byte("-- mine\n")) {
		t.Errorf("saved %q, %v", text, err)
	}
	p.typeKeys(".edit price\r")
	p.awaitText("The script was redeployed while you were editing. Overwrite it? [y/N] ")
	p.enterLine("y", "deployed price.lua\n")
	p.enterLine("price:get()", "\n1\n")
	p.exitREPL(cmd)
}

func TestPromptInterrupts(t *testing.T) {
	t.Parallel()
	p, cmd := startREPL(t)
	p.awaitText(prompt)
	p.typeKeys("after(0, function() print('be' .. 'gun') end) io.read()\r")
	p.awaitText("begun\n")
	p.typeKeys("\x03")
	p.awaitText("interrupted\n" + prompt)
	p.enterLine("6 * 7", "\n42\n") // the interrupted io.read must not consume this line
	p.enterLine(`io.write("\27]0;title\27[8m\n")`, `\027]0;title\027[8m`)

	// Run a shell command that ignores signals and puts the terminal into raw mode. Then send
	// SIGHUP and SIGTERM to the REPL, which must still exit and restore the terminal's settings.
	p.typeKeys(`os.execute("trap '' TERM HUP; stty raw; echo be''gun; while kill -0 $PPID; do sleep 0.05; done 2>/dev/null")` + "\r")
	p.awaitText("begun")
	for _, signal := range []os.Signal{syscall.SIGHUP, syscall.SIGTERM} {
		if err := cmd.Process.Signal(signal); err != nil {
			t.Fatal(err)
		}
	}
	// The exit code names the signal that the REPL handled last. That can be either one, because
	// the kernel may deliver the two signals to different threads.
	p.checkExit(cmd, 128+int(syscall.SIGHUP), 128+int(syscall.SIGTERM))
}

func TestLostOutputFails(t *testing.T) {
	effort.Long(t)
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err != nil {
		t.Skip(err)
	}
	defer full.Close()
	for input, args := range map[string][]string{
		"counter:inc()": nil, "pcall(print, 1)": nil, "io.write(1) exit()": nil, ".objects": nil, "1": {"--json"}, "a": {"--help"}, "b": {"scripts", "--library"},
	} {
		cmd := exec.Command("syncsh", args...)
		var stderr bytes.Buffer
		cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), full, &stderr
		_ = cmd.Run()
		if cmd.ProcessState.ExitCode() != exitFailed || !strings.Contains(stderr.String(), "no space left") {
			t.Errorf("%v with %q: exit code %d, %q", args, input, cmd.ProcessState.ExitCode(), &stderr)
		}
	}
}

// If a timer prints something just as the prompt appears, the REPL must show a new prompt after
// that output.
func TestPromptSurvivesTimers(t *testing.T) {
	t.Parallel()
	p, cmd := startREPL(t)
	p.awaitText(prompt)
	for i := range 300 {
		p.enterLine(fmt.Sprintf("after(%f, function() print(-%d - 1) end)", float64(i%30)/1e5, i), fmt.Sprintf("%d\n", -i-1))
	}
	p.exitREPL(cmd)
}
