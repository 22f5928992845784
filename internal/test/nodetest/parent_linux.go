package nodetest

import "syscall"

// diesWithParent ensures that a node, even a paused one, dies if the test binary is killed.
func diesWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
