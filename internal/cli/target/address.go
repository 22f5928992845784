// Package target checks the addresses that a command connects to, and keeps the logins that syncsh login
// saves. The logins are in one file that only its owner can read. A change locks and replaces that file.
package target

import (
	"errors"
	"fmt"
	"net"
	"strconv"

	"github.com/syncsh/syncsh/internal/cli/clierr"
)

// CheckHostPort validates the syntax of a node address, so that a typo is reported as a
// usage error and not as an unreachable host.
func CheckHostPort(addr string) error {
	_, port, err := net.SplitHostPort(addr)
	if err != nil {
		return errors.New("expected host:port, such as 127.0.0.1:7400")
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return fmt.Errorf("invalid port '%s': expected a number from 1 to 65535", port)
	}
	return nil
}

// CheckAddrs validates addrs. The what argument names their source, for error messages.
func CheckAddrs(what string, addrs []string) error {
	for _, a := range addrs {
		if err := CheckHostPort(a); err != nil {
			return clierr.Usagef("%s %s: %v", what, a, err)
		}
	}
	if len(addrs) == 0 {
		return clierr.Usagef("%s contains no address", what)
	}
	return nil
}
