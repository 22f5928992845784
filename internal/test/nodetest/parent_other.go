//go:build !linux

package nodetest

import "syscall"

func diesWithParent() *syscall.SysProcAttr { return nil }
