//go:build chaos

package main

import (
	"fmt"
	"os"
	"strconv"

	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/fault"
	"github.com/syncsh/syncsh/persist"
)

// chaosEnv is the environment variable that holds the fault injection seed. If it is set,
// the node executes fault commands from standard input and exits at EOF, so that it can't
// outlive the test that started it.
const chaosEnv = "SYNCSH_CHAOS"

// underFaults injects faults into a node's disk and wall clock if chaosEnv is set.
func underFaults(conf *node.Config) {
	text, ok := os.LookupEnv(chaosEnv)
	if !ok {
		return
	}
	seed, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		fmt.Fprintf(tty.Stderr, "%s=%s: expected a number\n", chaosEnv, text)
		os.Exit(2)
	}
	disk, clock := fault.NewDisk(persist.OSFS(), seed), new(fault.Clock)
	conf.FS, conf.Now = disk, clock.Now
	go func() {
		if err := fault.Obey(os.Stdin, disk, clock); err != nil {
			fmt.Fprintln(tty.Stderr, err)
		}
		os.Exit(fault.ExitCode)
	}()
}
