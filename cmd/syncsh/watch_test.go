//go:build unix

package main

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

const tally = `local T = object "tally"
function T:init() self.value, self.data = 0, {colour = "red"} end
function T.replicated:inc() self.value = self.value + 1; emit("inc", self.value, {a = 1}) return self.value end
function T.replicated:put(k, v) self.data[k] = v end
function T.query:plus(n) assert(self.value < 9, 'too many'); return self.value + n, 'x' end
function T.query:who() return (select(2, caller())) end
`

// syncsh watch survives an outage of any length. It reports that no node is available, and resumes
// when a node is back.
func TestWatchOutage(t *testing.T) { retryWithLongerTimeout(t, 200*time.Millisecond, watchOutage) }

func watchOutage(t *testing.T, timeout string) bool {
	data, addr := t.TempDir(), wiretest.Addrs(t, 1)[0]
	p := startProcess(t, "--data", data, "--addr", addr, "../../scripts/counter.lua")
	p.AwaitLine(t, "msg=deployed")
	cmd := exec.Command("syncsh", "watch", "counter.value", "-c", addr, "--timeout", timeout)
	stderr, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Process.Kill() // stops the command if the test fails before it has exited
	stderrLines, stdoutLines := bufio.NewScanner(stderr), bufio.NewScanner(stdout)
	if !stdoutLines.Scan() || !stderrLines.Scan() {
		t.Log("nothing is watched:", cmd.Wait())
		return false
	}
	p.Kill()
	if !stderrLines.Scan() || !strings.HasPrefix(stderrLines.Text(), "no_leader: no node could serve the watch for "+timeout+": ") || !strings.HasSuffix(stderrLines.Text(), "; waiting for a node to respond") {
		t.Fatalf("in the outage: %q", stderrLines.Text())
	}
	startProcess(t, "--data", data, "--addr", addr)
	if !stdoutLines.Scan() || !strings.HasSuffix(stdoutLines.Text(), " counter.value = 0") {
		t.Errorf("after it: %q", stdoutLines.Text())
	}
	if err := cmd.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil {
		t.Errorf("%v, want exit code 0 after Ctrl-C", err)
	}
	return true
}

// TestWatch checks what syncsh watch prints while calls are made, and then stops the command with
// Ctrl-C.
func TestWatch(t *testing.T) {
	script := filepath.Join(t.TempDir(), "tally.lua")
	if err := os.WriteFile(script, []byte(tally), 0o600); err != nil {
		t.Fatal(err)
	}
	p := startProcess(t, script)
	_, addr, _ := strings.Cut(p.AwaitLine(t, "msg=ready"), "addr=")
	addr, _, _ = strings.Cut(addr, " ")
	p.AwaitLine(t, "msg=deployed")
	ctx := context.Background()
	cl, err := client.Dial(ctx, client.Config{Addrs: []string{addr}})
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close() // Close never returns an error
	for _, k := range []struct {
		args    []string
		watches int
		// Each line of output must match the corresponding regular expression in wantLines.
		wantLines []string
	}{
		{[]string{"tally"}, 1, []string{
			`\d+ tally = {data = {colour = "red"}, value = 0}`, `\d+ tally.value = 1`, `\d+ tally.data\["a b"\] = {x = 1}`, `\d+ tally.data\["a b"\] = nil`}},
		{[]string{"tally.data", "--json"}, 1, []string{
			`{"kind":"picture","index":\d+,"object":"tally","path":\["data"\],"value":{"colour":"red"}}`,
			`{"kind":"change","index":\d+,"object":"tally","path":\["data","a b"\],"value":{"x":1}}`,
			`{"kind":"removed","index":\d+,"object":"tally","path":\["data","a b"\]}`}},
		{[]string{`tally.data["a b"].x`}, 1, []string{
			`\d+ tally.data\["a b"\].x = nil`, `\d+ tally.data\["a b"\].x = 1`, `\d+ tally.data\["a b"\].x = nil`}},
		{[]string{"--topic", "inc"}, 1, []string{`\d+ tally emits inc\(4, {a = 1}\)`}},
		{[]string{"--topic", "*", "--json", "--from", "0"}, 1, []string{
			`{"kind":"event","index":\d+,"number":1,"object":"tally","topic":"inc","values":\[1,{"a":1}\]}`,
			`{.*"number":2,.*}`, `{.*"number":3,.*}`, `{.*"number":4,.*}`, `{.*"number":5,.*"values":\[5,{"a":1}\]}`}},
		{[]string{"tally.value", "--topic", "none"}, 2, []string{`\d+ tally.value = 5`, `\d+ tally.value = 6`}},
		{[]string{"tally:plus(10)"}, 1, []string{`\d+ tally:plus\(10\) = 16, "x"`, `\d+ tally:plus\(10\) = 17, "x"`}},
		{[]string{"tally:plus(-7)", "--json"}, 1, []string{
			`{"kind":"result","index":\d+,"object":"tally","method":"plus","values":\[0,"x"\]}`, `{.*"values":\[1,"x"\]}`}},
		{[]string{"tally:plus(0)"}, 1, []string{`\d+ tally:plus\(0\) = 8, "x"`, `\d+ tally:plus\(0\) fails: script: .*too many`}},
		{[]string{"tally:plus(1)", "--json"}, 1, []string{
			`{"kind":"failed","index":\d+,"object":"tally","method":"plus","code":"script","message":".*too many"}`}},
		{[]string{"tally:who()", "--as", "ann"}, 1, []string{`\d+ tally:who\(\) = "ann"`}},
	} {
		t.Run(strings.Join(k.args, " "), func(t *testing.T) {
			cmd := exec.Command("syncsh", append([]string{"watch", "-c", addr}, k.args...)...)
			stderr, err := cmd.StderrPipe()
			if err != nil {
				t.Fatal(err)
			}
			stdout, err := cmd.StdoutPipe()
			if err != nil {
				t.Fatal(err)
			}
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			defer cmd.Process.Kill() // stops the command if the test fails before it has exited
			stderrLines := bufio.NewScanner(stderr)
			for range k.watches {
				if !stderrLines.Scan() || !strings.HasPrefix(stderrLines.Text(), "watching ") {
					t.Fatalf("standard error: %q", stderrLines.Text())
				}
				if slices.Contains(k.args, "--from") && !strings.HasSuffix(stderrLines.Text(), " from index 0") {
					t.Errorf("standard error: %q", stderrLines.Text())
				}
			}
			if _, err := cl.Call(ctx, "tally", "inc"); err != nil {
				t.Fatal(err)
			}
			for _, v := range []any{map[string]any{"x": 1}, nil} {
				if _, err := cl.Call(ctx, "tally", "put", "a b", v); err != nil {
					t.Fatal(err)
				}
			}
			lines := bufio.NewScanner(stdout)
			for _, want := range k.wantLines {
				if !lines.Scan() || !regexp.MustCompile("^"+want+"$").MatchString(lines.Text()) {
					t.Fatalf("got  %s\nwant %s", lines.Text(), want)
				}
			}
			if err := cmd.Process.Signal(os.Interrupt); err != nil {
				t.Fatal(err)
			}
			for lines.Scan() {
				t.Errorf("one line more: %s", lines.Text())
			}
			if err := cmd.Wait(); exitCode(err) != 0 || err != nil {
				t.Errorf("%v, want exit code 0 after Ctrl-C", err)
			}
		})
	}
}
