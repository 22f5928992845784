//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/syncsh/syncsh/client"
)

func (t *testbed) syncshCluster() (*cluster, error) { return t.syncshBank(syncsh3, 3) }
func (t *testbed) syncshSingle() (*cluster, error)  { return t.syncshBank(syncsh1, 1) }

func (t *testbed) syncshBank(s system, size int) (*cluster, error) {
	out, err := t.command(t.syncsh, "version", "--json").Output()
	if err != nil {
		return nil, err
	}
	var build struct{ Version, Go string }
	if err := json.Unmarshal(out, &build); err != nil {
		return nil, err
	}
	leader, addr, err := t.startSyncsh("bank", size, "fsync")
	if err != nil {
		return nil, err
	}
	b := syncshBank{leader}
	c := &cluster{name: string(s), version: fmt.Sprintf("syncsh %s (%s)", build.Version, build.Go), addr: addr, ledger: b, drivers: []driver{goDriver(s, b)}}
	return c, c.openAccounts(t.ctx, t.accounts)
}

// startSyncsh starts a cluster, deploys the script named after the given object, and
// connects to the leader.
func (t *testbed) startSyncsh(object string, size int, durability string) (leader *client.Client, addr string, err error) {
	addrs, err := t.freeAddrs(size)
	if err != nil {
		return nil, "", err
	}
	for i, addr := range addrs {
		name := fmt.Sprintf("syncsh-%s-%d-of-%d", object, i+1, size)
		err := t.start(name, t.command(t.syncsh, "node", "--name", name, "--addr", addr, "--join", strings.Join(addrs, ","),
			"--expect", strconv.Itoa(size), "--data", t.path(name), "--durability", durability, "--log-level", "warn", t.path(object+".lua")))
		if err != nil {
			return nil, "", err
		}
	}
	err = t.await("syncsh", func(ctx context.Context) (err error) {
		addr, err = syncshLeader(ctx, addrs, object)
		return err
	})
	if err != nil {
		return nil, "", err
	}
	leader, err = client.Dial(t.ctx, client.Config{Addrs: []string{addr}, Timeout: timeout})
	return leader, addr, err
}

// syncshLeader returns the leader's address once the given object is deployed.
func syncshLeader(ctx context.Context, addrs []string, object string) (string, error) {
	c, err := client.Dial(ctx, client.Config{Addrs: addrs})
	if err != nil {
		return "", err
	}
	defer c.Close()
	if _, err := c.Get(ctx, object, "count"); err != nil {
		return "", err
	}
	status, err := c.Status(ctx)
	if err != nil {
		return "", err
	}
	for _, n := range status.Nodes {
		if n.Name == status.Leader {
			return n.Addr, nil
		}
	}
	return "", errors.New("no leader")
}

type syncshBank struct{ c *client.Client }

func (b syncshBank) call(ctx context.Context, method string, args ...any) error {
	_, err := b.c.Call(ctx, "bank", method, args...)
	return err
}

func (b syncshBank) query(ctx context.Context, method string, args ...any) (int64, error) {
	return integer(b.c.Query(ctx, "bank", method, args...))
}

func integer(values []any, err error) (n int64, _ error) {
	if err == nil {
		err = client.Scan(values, &n)
	}
	return n, err
}

func (b syncshBank) open(ctx context.Context, first, end int) error {
	return b.call(ctx, "open", first, end, openingBalance)
}

func (b syncshBank) audit(ctx context.Context, first, end int) (int64, error) {
	return b.query(ctx, "audit", first, end, weights)
}

func (b syncshBank) count(ctx context.Context) (int64, error) { return b.query(ctx, "increments") }
func (b syncshBank) increment(ctx context.Context) error      { return b.call(ctx, "increment") }

func (b syncshBank) transfer(ctx context.Context, from, to string, amount int64) error {
	return b.call(ctx, "transfer", from, to, amount)
}

func (b syncshBank) balance(ctx context.Context, account string) (int64, error) {
	return b.query(ctx, "balance", account)
}
