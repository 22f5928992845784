//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"
)

// testbed owns the temporary directory and the child processes of a run.
type testbed struct {
	options
	ctx       context.Context
	dir       string
	memoryDir string // for the data on simulated disks
	children  []*exec.Cmd
	addrs     map[string]bool // addresses that have already been allocated
}

func newTestbed(ctx context.Context, o options) (*testbed, error) {
	parent, err := filepath.Abs(o.dir)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(parent, "compare-")
	if err != nil {
		return nil, err
	}
	files, err := fs.Sub(workloadFiles, "workloads")
	if err != nil {
		return nil, err
	}
	memoryDir := filepath.Join("/dev/shm", filepath.Base(dir))
	return &testbed{options: o, ctx: ctx, dir: dir, memoryDir: memoryDir, addrs: map[string]bool{}}, os.CopyFS(dir, files)
}

// close kills the children and deletes their data. After a failure it prints the end of their logs.
func (t *testbed) close(failed bool) {
	for _, cmd := range t.children {
		kill(cmd)
	}
	if failed && t.ctx.Err() == nil {
		logs, _ := filepath.Glob(t.path("*.log"))
		for _, file := range logs {
			if text, _ := os.ReadFile(file); len(text) > 0 {
				log.Printf("%s:\n%s", filepath.Base(file), text[max(0, len(text)-1000):])
			}
		}
	}
	if err := errors.Join(os.RemoveAll(t.dir), os.RemoveAll(t.memoryDir)); err != nil {
		log.Print(err)
	}
}

// kill kills a child and its descendants, unless it has been killed before.
func kill(cmd *exec.Cmd) {
	if cmd.ProcessState == nil {
		syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // fails if the child has already exited
		cmd.Wait()
	}
}

// newest returns the child that was started last.
func (t *testbed) newest() *exec.Cmd { return t.children[len(t.children)-1] }

func (t *testbed) path(name string) string { return filepath.Join(t.dir, name) }

// command prepares a child that ignores the user's syncsh, etcd and Go runtime settings and dies
// with this process. The child gets its own process group, because Redis and PySyncObj fork.
func (t *testbed) command(name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.ctx, name, args...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.HasPrefix(v, "SYNCSH_") || strings.HasPrefix(v, "ETCD_") ||
			strings.HasPrefix(v, "GOGC=") || strings.HasPrefix(v, "GOMEMLIMIT=")
	})
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	return cmd
}

// start starts a child whose output goes to name.log, unless it is already redirected.
func (t *testbed) start(name string, cmd *exec.Cmd) error {
	file, err := os.Create(t.path(name + ".log"))
	if err != nil {
		return err
	}
	defer file.Close() // the child has its own descriptor
	cmd.Stderr = file
	if cmd.Stdout == nil {
		cmd.Stdout = file
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	t.children = append(t.children, cmd)
	return nil
}

// output runs a command and returns what it printed. An error includes the command's messages.
func (t *testbed) output(name string, args ...string) ([]byte, error) {
	var messages bytes.Buffer
	cmd := t.command(name, args...)
	cmd.Stderr = &messages
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w: %.2000s%s", name, err, out, &messages)
	}
	return out, nil
}

var versionNumber = regexp.MustCompile(`\d+\.\d+\.\d+`)

// version returns the version number that a command prints, or "" if the command fails.
func (t *testbed) version(name string, args ...string) string {
	out, err := t.command(name, args...).CombinedOutput()
	if err != nil {
		return ""
	}
	return versionNumber.FindString(string(out))
}

// freeAddrs returns n loopback addresses that are free for both TCP and UDP.
func (t *testbed) freeAddrs(n int) (addrs []string, err error) {
	for len(addrs) < n {
		tcp, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer tcp.Close()
		addr := tcp.Addr().String()
		if udp, err := net.ListenPacket("udp", addr); err == nil && udp.Close() == nil && !t.addrs[addr] {
			t.addrs[addr] = true
			addrs = append(addrs, addr)
		}
	}
	return addrs, nil
}

func (t *testbed) await(what string, ready func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(t.ctx, timeout)
	defer cancel()
	for {
		err := ready(ctx)
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s did not start: %w", what, err)
		case <-time.After(20 * time.Millisecond):
		}
	}
}
