//go:build unix

package main

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// The connected node responds at the address in --connect, which says nothing about the address
// that it advertises to other nodes and clients.
func TestDoctorChecksTheAdvertisedAddress(t *testing.T) {
	t.Parallel()
	addrs := wiretest.Addrs(t, 2)
	startNodeWith(t, nil, "--name", "n1", "--expect", "1", "--addr", addrs[0], "--advertise", addrs[1]).AwaitLine(t, "msg=ready")
	out, err := exec.Command("syncsh", "doctor", "-c", addrs[0], "--timeout", wiretest.Patience.String()).CombinedOutput()
	if want := "warn  reach n1 " + addrs[1] + "/tcp: "; !strings.Contains(string(out), want) {
		t.Errorf("%v, and no %q in\n%s", err, want, out)
	}
}
