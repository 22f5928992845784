//go:build unix

package nodetest

import "syscall"

// Freeze sends SIGSTOP, and reports whether the node has stopped. It waits for that, because a
// busy host can take long enough to deliver the signal that the node answers further requests.
// The node must not be frozen already. SIGCONT resumes it.
func (p *Process) Freeze() bool {
	pid := p.Pid()
	if !p.Signal(syscall.SIGSTOP) {
		return false
	}
	var status syscall.WaitStatus
	_, err := syscall.Wait4(pid, &status, syscall.WUNTRACED, nil)
	return err == nil && status.Stopped()
}
