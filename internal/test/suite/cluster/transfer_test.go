//go:build unix

package cluster

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// journalScript is a Lua script whose object appends each imported row to a list. The test can
// therefore detect a row that was lost, repeated or imported out of order.
const journalScript = `local J = object "journal"
function J:init() self.rows = {} end
function J.replicated:add(row) self.rows[#self.rows + 1] = row.text end
function J.replicated:edit(i) self.rows[i] = "edited" end`

// TestImportAndExportAcrossFailures interrupts an import, resumes it, and kills the leader while
// the resumed import runs. It then runs exports while the table changes and while a node is killed.
func TestImportAndExportAcrossFailures(t *testing.T) {
	effort.Rotate(t, 3)
	const rows = 12000
	c := nodetest.NewCluster(t, 3)
	c.StartAll()
	c.AwaitHealthy(3)
	if err := os.WriteFile(c.Dir+"/journal.lua", []byte(journalScript), 0o666); err != nil {
		t.Fatal(err)
	}
	c.Syncsh("deploy", "-c", c.Connect(), c.Dir+"/journal.lua")
	var file, want strings.Builder
	file.WriteString("text\n")
	for i := 1; i <= rows; i++ {
		fmt.Fprintf(&file, "x%0100d\n", i)
		fmt.Fprintf(&want, `{"$key":%d,"$value":"x%0100d"}`+"\n", i, i)
	}

	// runImport runs "syncsh import" with the given extra arguments, and pipes the rows into it. It
	// calls duringImport after writing part of the rows: a quarter in the first run, and three
	// quarters in the run with --resume. A pipe buffers little data, so the import is in progress
	// at that point.
	runImport := func(duringImport func(*os.Process), args ...string) (string, error) {
		cmd := c.Command(append([]string{"import", "-c", c.Connect(), "--timeout", wiretest.Patience.String(), "journal", "add", "-"}, args...)...)
		var out strings.Builder
		cmd.Stdout, cmd.Stderr = &out, &out
		in, _ := cmd.StdinPipe()
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		at := file.Len() * (1 + len(args)) / 4
		io.WriteString(in, file.String()[:at])
		duringImport(cmd.Process)
		if len(args) > 0 {
			io.WriteString(in, file.String()[at:])
			in.Close()
		}
		err := cmd.Wait()
		return out.String(), err
	}
	out, err := runImport(func(p *os.Process) { p.Signal(os.Interrupt) })
	resume := regexp.MustCompile(`same command with --resume (\S+)`).FindStringSubmatch(out)
	if err == nil || resume == nil {
		t.Fatalf("interrupted: %v\n%s", err, out)
	}
	leader := c.Node(c.AwaitHealthy(3).Leader)
	if out, err = runImport(func(*os.Process) { leader.Kill() }, "--resume", resume[1]); err != nil {
		t.Fatalf("resumed: %v\n%s", err, out)
	}
	leader.MustStart(t)
	c.AwaitHealthy(3)

	exportWith := func(what string, duringImport func()) {
		cmd := c.Command("export", "-c", c.Connect(), "--timeout", wiretest.Patience.String(), "journal.rows")
		var problem strings.Builder
		cmd.Stderr = &problem
		pipe, _ := cmd.StdoutPipe()
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		lines := bufio.NewReader(pipe)
		lines.Peek(1)
		duringImport()
		got, _ := io.ReadAll(lines)
		if err := cmd.Wait(); err != nil || string(got) != want.String() {
			t.Fatalf("%s: %d bytes, want %d: %v %s", what, len(got), want.Len(), err, problem.String())
		}
	}
	exportWith("its node is killed", func() { c.Nodes[0].Kill() })
	exportWith("the table changes", func() { c.Syncsh("call", "-c", c.Connect(), "journal", "edit", fmt.Sprint(rows)) })
}
