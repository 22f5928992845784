package nodetest

import "syscall"

// diesWithParent keeps a node, even a paused one, from outliving a test binary that is killed.
func diesWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
