package supervise

import (
	"net"
	"os"
	"os/signal"
	"syscall"
)

// NotifyManager sends the node's state to the service manager, like sd_notify(3), if NOTIFY_SOCKET
// is set. Package net handles abstract socket names, which begin with @.
func NotifyManager(state string) error {
	name := os.Getenv("NOTIFY_SOCKET")
	if name == "" {
		return nil
	}
	c, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: name, Net: "unixgram"})
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Write([]byte(state))
	return err
}

// IgnoreServiceSignals keeps a node or a gateway alive through the signals that don't ask it to stop.
//
// In a terminal, SIGHUP means that the terminal has closed, and the process must not outlive it
// unless nohup says so. Without one, it comes from a hook that has renewed a certificate or rotated
// a log. There is nothing to do then, because the files are reloaded anyway.
func IgnoreServiceSignals() {
	signal.Ignore(syscall.SIGPIPE) // otherwise a closed stderr pipe would kill the process
	if !hasControllingTerminal() {
		signal.Ignore(syscall.SIGHUP)
	}
}

func hasControllingTerminal() bool {
	terminal, err := os.Open("/dev/tty")
	if err != nil {
		return false
	}
	terminal.Close()
	return true
}
