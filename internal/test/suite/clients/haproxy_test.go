//go:build unix

package clients

import (
	"encoding/csv"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// A haproxy is a process of HAProxy with the configuration in contrib.
type haproxy struct {
	nodetest.Process
	t     *testing.T
	addr  string
	admin string // the address of its runtime API
}

// startHAProxy starts HAProxy in front of the cluster. It changes only the configuration's addresses.
func startHAProxy(c *nodetest.Cluster) *haproxy {
	addrs := wiretest.Addrs(c.T, 2)
	h := &haproxy{t: c.T, addr: addrs[0], admin: addrs[1]}
	config := strings.Replace(nodetest.MustReadFile(c.T, "../../../../contrib/haproxy/haproxy.cfg"), "bind :7400", "bind "+h.addr, 1)
	for i, p := range c.Nodes {
		config = strings.ReplaceAll(config, fmt.Sprintf("10.0.0.%d:7400", i+1), p.Addr)
	}
	if strings.Contains(config, ":7400") {
		c.T.Fatalf("an address of the example is left in\n%s", config)
	}
	file := filepath.Join(c.Dir, "haproxy.cfg")
	nodetest.WriteText(c.T, file, fmt.Sprintf("global\n    maxconn 400\n    stats socket ipv4@%s level admin\n%s", h.admin, config))
	h.Name, h.Binary, h.Args = "haproxy", "haproxy", []string{"-db", "-f", file}
	if err := h.Start(); err != nil {
		c.T.Fatal(err)
	}
	c.T.Cleanup(func() { nodetest.Finish(c.T, h) })
	c.Await("HAProxy to start", func() bool {
		_, err := h.request("show info")
		return err == nil
	})
	return h
}

func (h *haproxy) request(command string) (response string, err error) {
	conn, err := net.Dial("tcp", h.admin)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	fmt.Fprintln(conn, command)
	text, err := io.ReadAll(conn)
	return strings.TrimSpace(string(text)), err
}

// setState sets a node to "ready", or to "maint", in which it gets no new connections.
func (h *haproxy) setState(p *nodetest.Member, state string) {
	h.t.Helper()
	for _, backend := range []string{"ready", "all"} {
		if response, err := h.request(fmt.Sprintf("set server %s/%s state %s", backend, p.Name, state)); response != "" || err != nil {
			h.t.Fatalf("setting %s to %s: %s %v", p.Name, state, response, err)
		}
	}
}

// stat returns a number from HAProxy's statistics.
func (h *haproxy) stat(proxy, server, field string) int {
	h.t.Helper()
	response, err := h.request("show stat")
	if err != nil {
		h.t.Fatal(err)
	}
	rows, err := csv.NewReader(strings.NewReader(response)).ReadAll()
	if err != nil {
		h.t.Fatal(err)
	}
	row := rows[slices.IndexFunc(rows, func(row []string) bool { return row[0] == proxy && row[1] == server })]
	n, err := strconv.Atoi(row[slices.Index(rows[0], field)])
	if err != nil {
		h.t.Fatal(err)
	}
	return n
}

func (h *haproxy) openConnections() int     { return h.stat("syncsh", "FRONTEND", "scur") }
func (h *haproxy) acceptedConnections() int { return h.stat("syncsh", "FRONTEND", "stot") }
func (h *haproxy) readyNodes() int          { return h.stat("ready", "BACKEND", "act") }
