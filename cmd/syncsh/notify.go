package main

import (
	"net"
	"os"
)

// notify sends the node's state to the service manager, like sd_notify(3), if NOTIFY_SOCKET
// is set. Package net handles abstract socket names, which begin with @.
func notify(state string) error {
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
