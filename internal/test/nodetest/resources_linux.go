package nodetest

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

// LimitMemory applies from the node's next start. It writes no script, since one that has just been written can't be
// executed while another test is forking.
func (p *Member) LimitMemory(mebibytes int) {
	if p.Binary == Binary {
		p.Args = append([]string{"-c", "", Binary}, p.Args...)
		p.Binary = "/bin/sh"
	}
	p.Args[1] = fmt.Sprintf(`ulimit -d %d; unset GOGC GOMEMLIMIT; exec "$0" "$@"`, mebibytes<<10)
}

// CPUTime returns the CPU time that a node has used, at the kernel's resolution of 10 ms.
func (p *Member) CPUTime(t *testing.T) time.Duration {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.Pid()))
	if err != nil {
		t.Fatal(err)
	}
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')'):]))
	user, _ := strconv.Atoi(fields[12])
	system, _ := strconv.Atoi(fields[13])
	return time.Duration(user+system) * 10 * time.Millisecond
}

// PeakMiB returns a node's peak resident memory.
func (p *Member) PeakMiB(t *testing.T) int {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Pid()))
	if err != nil {
		t.Fatal(err)
	}
	kib, _ := strconv.Atoi(string(regexp.MustCompile(`VmHWM:\s+(\d+)`).FindSubmatch(status)[1]))
	return kib >> 10
}

// CPUWithChildren returns the CPU seconds of a process and of its children that have ended.
func CPUWithChildren(t *testing.T, pid int) (seconds float64) {
	_, fields, _ := strings.Cut(MustReadFile(t, fmt.Sprintf("/proc/%d/stat", pid)), ") ")
	for _, field := range strings.Fields(fields)[11:15] {
		ticks, err := strconv.Atoi(field)
		NoError(t, err)
		seconds += float64(ticks) / 100
	}
	return seconds
}

// ResidentKiB returns the resident memory of the process in KiB.
func (p *Member) ResidentKiB(t testing.TB) int {
	t.Helper()
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Pid()))
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(b), "VmRSS:")
	kib := 0
	if _, err := fmt.Sscan(rest, &kib); err != nil {
		t.Fatal(err)
	}
	return kib
}

// LimitedBinary returns a script that runs syncsh with a memory limit.
func LimitedBinary(t *testing.T, mebibytes int) string { return LimitedProgram(t, Binary, mebibytes) }

// LimitedProgram is like LimitedBinary, for any program.
func LimitedProgram(t *testing.T, program string, mebibytes int) string {
	file := filepath.Join(t.TempDir(), "limited")
	script := fmt.Appendf(nil, "#!/bin/sh\nulimit -d %d\nunset GOGC GOMEMLIMIT\nexec %q \"$@\"\n", mebibytes<<10, program)
	if err := os.WriteFile(file, script, 0o755); err != nil {
		t.Fatal(err)
	}
	return file
}
