//go:build linux

package main

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/client"
)

// A cluster as deployed has three nodes, encrypted connections, slow disks and clients at every node.
const (
	syncshDeployed system = "syncsh as deployed"
	etcdDeployed   system = "etcd as deployed"
)

// deployedLoads are the lines of their table. These cells lack a system.
var deployedLoads = []cell{
	{row: row{counter, 1}},
	{setup: ownConns, row: row{transfer, 50}},
	{setup: ownConns, row: row{mostReads, 50}},
	{row: row{transfer, 1024}},
	{row: row{mostReads, 1024}},
	{row: row{read, 1024}},
}

// of returns the same load on another system.
func (c cell) of(s system) cell {
	c.system = s
	return c
}

// A site says where and how the servers of a cluster run.
type site struct {
	command func(name string, args ...string) *exec.Cmd
	dir     string // for their data
	secured bool
}

func (t *testbed) plainSite() site { return site{command: t.command, dir: t.dir} }

func (t *testbed) deployedSite() site {
	return site{command: t.slowCommand, dir: t.memoryDir, secured: true}
}

// spreadDrivers returns the drivers for a cluster whose nodes all have clients. A single request in
// flight goes to the leader.
func spreadDrivers(s system, leader string, addrs []string, dial func(addr string) (bank, func(), error)) ([]driver, error) {
	next := slices.Index(addrs, leader)
	dialNext := func() (bank, func(), error) {
		addr := addrs[next%len(addrs)]
		next++
		return dial(addr)
	}
	var pipelined []bank
	for range addrs {
		b, _, err := dialNext()
		if err != nil {
			return nil, err
		}
		pipelined = append(pipelined, b)
	}
	return []driver{goDriver(s, "", pipelined...), connectionsDriver(s, ownConns, dialNext)}, nil
}

func (t *testbed) syncshAsDeployed() (*cluster, error) {
	version, err := t.syncshVersion()
	if err != nil {
		return nil, err
	}
	config, leader, err := t.startSyncshAt(t.deployedSite(), "deployed", "bank", 3, "fsync")
	if err != nil {
		return nil, err
	}
	admin, err := client.Dial(t.ctx, config)
	if err != nil {
		return nil, err
	}
	secret, err := admin.AddUser(t.ctx, "app", "call:bank")
	if err != nil {
		return nil, err
	}
	c := &cluster{name: string(syncshDeployed), version: version, addr: leader, ledger: syncshBank{admin}}
	if err := c.openAccounts(t.ctx, t.accounts); err != nil {
		return nil, err
	}
	c.drivers, err = spreadDrivers(syncshDeployed, leader, config.Addrs, func(addr string) (bank, func(), error) {
		conn, err := client.Dial(t.ctx, client.Config{Addrs: []string{addr}, Timeout: timeout, User: "app", Secret: secret})
		return syncshBank{conn}, func() { conn.Close() }, err
	})
	return c, err
}

func (t *testbed) etcdAsDeployed() (*cluster, error) {
	c, config, err := t.startEtcd(t.deployedSite(), etcdDeployed)
	if err != nil {
		return nil, err
	}
	c.drivers, err = spreadDrivers(etcdDeployed, c.addr, config.Endpoints, func(addr string) (bank, func(), error) {
		b, err := dialEtcd(config, addr)
		if err != nil {
			return nil, nil, err
		}
		// The client connects lazily, which must not happen during a measurement.
		err = t.await("etcd's client", func(ctx context.Context) error {
			_, err := b.count(ctx)
			return err
		})
		return b, func() { b.c.Close() }, err
	})
	return c, err
}

// makeCertificate returns the files of a new certificate for the loopback address.
func (t *testbed) makeCertificate() (cert, key string, _ error) {
	cmd := t.command(t.syncsh, "cert", "127.0.0.1")
	binary, err := filepath.Abs(cmd.Path)
	if err != nil {
		return "", "", err
	}
	cmd.Path, cmd.Dir = binary, t.dir
	return t.path("tls.crt"), t.path("tls.key"), cmd.Run()
}

func (r *report) writeDeployed(b *strings.Builder) {
	caption := fmt.Sprintf("Three nodes as deployed, with encryption, clients at every node, and a simulated delay of %d ms for each sync.\n"+
		"Operations per second, with the 99th percentile of latency in milliseconds:", syncDelay.Milliseconds())
	writeTable(b, caption, 3, []string{"workload", "in flight", "connections", "syncsh", "etcd", "ratio"},
		each(deployedLoads, func(c cell) []string {
			connections := min(c.inFlight, 3)
			if c.setup == ownConns {
				connections = c.inFlight
			}
			ours, theirs := c.of(syncshDeployed), c.of(etcdDeployed)
			return []string{string(c.workload), thousands(c.inFlight), thousands(connections),
				r.rateAndLatency(ours), r.rateAndLatency(theirs), r.relative(sample.rate, ours, theirs)}
		}))
}
