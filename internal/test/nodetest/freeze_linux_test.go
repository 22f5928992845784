package nodetest

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
)

func TestFreezeWaitsForTheStop(t *testing.T) {
	p := &Process{Name: "cat", Binary: "cat"}
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	defer p.Kill()
	for range 100 {
		if !p.Freeze() {
			t.Fatal("the process was not frozen")
		}
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.Pid()))
		if err != nil || !strings.Contains(string(stat), ") T ") {
			t.Fatalf("the process has not stopped: %s, %v", stat, err)
		}
		p.Signal(syscall.SIGCONT)
	}
	p.Kill()
	if p.Freeze() {
		t.Error("a process that has ended counts as frozen")
	}
}
