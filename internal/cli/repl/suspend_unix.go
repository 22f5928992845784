//go:build unix

package repl

import (
	"os"
	"os/signal"
	"syscall"
	"time"
)

// stopWait is how long a stop signal may take to arrive.
const stopWait = 200 * time.Millisecond

// stopJob stops the process group, as the terminal does on Ctrl-Z, and returns when it is
// continued. Where no shell controls the job, as under ssh -t HOST COMMAND, the system
// discards the signal, and stopJob returns after stopWait.
func stopJob() {
	continued := make(chan os.Signal, 1)
	signal.Notify(continued, syscall.SIGCONT)
	defer signal.Stop(continued)
	if syscall.Kill(0, syscall.SIGTSTP) != nil {
		return
	}
	select {
	case <-continued:
	case <-time.After(stopWait):
	}
}
