//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/syncsh/syncsh/client"
)

func (t *testbed) syncshCluster() (*cluster, error) { return t.syncshBank(syncsh3, 3) }

func (t *testbed) syncshSingle() (*cluster, error) {
	c, err := t.syncshBank(syncsh1, 1)
	if err != nil {
		return nil, err
	}
	c.pid = t.newest().Process.Pid
	pipelined := c.drivers[0]
	dialNative := func() (bank, func(), error) {
		conn, err := t.dialSyncsh(c.addr)
		return syncshBank{conn}, func() { conn.Close() }, err
	}
	c.drivers = append(c.drivers,
		connectionsDriver(syncsh1, ownConns, dialNative),
		connectionsDriver(syncsh1, overHTTP, func() (bank, func(), error) { return dialHTTP(c.addr) }),

		t.beside(pipelined, withWatch, c.addr, watchNobody),
		t.beside(pipelined, withMirror, c.addr, mirrorCount),
	)
	return c, nil
}

func (t *testbed) syncshBank(s system, size int) (*cluster, error) {
	version, err := t.syncshVersion()
	if err != nil {
		return nil, err
	}
	leader, addr, err := t.startSyncsh("bank", "bank", size, "fsync")
	if err != nil {
		return nil, err
	}
	b := syncshBank{leader}
	c := &cluster{name: string(s), version: version, addr: addr, ledger: b, drivers: []driver{goDriver(s, "", b)}}
	return c, c.openAccounts(t.ctx, t.accounts)
}

func (t *testbed) syncshVersion() (string, error) {
	out, err := t.command(t.syncsh, "version", "--json").Output()
	if err != nil {
		return "", err
	}
	var build struct{ Version, Go string }
	err = json.Unmarshal(out, &build)
	return fmt.Sprintf("syncsh %s (%s)", build.Version, build.Go), err
}

func (t *testbed) dialSyncsh(addr string) (*client.Client, error) {
	return client.Dial(t.ctx, client.Config{Addrs: []string{addr}, Timeout: timeout})
}

// syncshReady checks /readyz. Waiting with a client instead would add its backoff to a measured time.
func syncshReady(ctx context.Context, addr string) error {
	request, err := http.NewRequestWithContext(ctx, "GET", "http://"+addr+"/readyz", nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return errors.New(response.Status)
	}
	return nil
}

// An observer starts watching a part of the bank that transfers don't change. The returned
// check fails if the watch was interrupted.
type observer func(ctx context.Context, c *client.Client) (check func() error, err error)

// beside returns a driver that runs d while another client observes the bank.
func (t *testbed) beside(d driver, how setup, addr string, observe observer) driver {
	return driver{d.system, how, func(ctx context.Context, l load) (sample, error) {
		c, err := t.dialSyncsh(addr)
		if err != nil {
			return sample{}, err
		}
		defer c.Close()
		check, err := observe(ctx, c)
		if err != nil {
			return sample{}, err
		}
		s, err := d.run(ctx, l)
		return s, errors.Join(err, check())
	}}
}

// watchNobody watches an unused key of the table that transfers write.
func watchNobody(ctx context.Context, c *client.Client) (func() error, error) {
	ctx, cancel := context.WithCancel(ctx)
	next, stop := iter.Pull2(c.Watch(ctx, client.WatchOptions{Object: "bank", Path: []any{"balances", "nobody"}}))
	if _, err, _ := next(); err != nil { // the initial value
		stop()
		cancel()
		return nil, err
	}
	ended := make(chan error)
	go func() {
		event, err, ok := next()
		stop()
		if ok && err == nil {
			err = fmt.Errorf("the unrelated watch received a %v", event.Kind)
		}
		ended <- err
	}()
	return func() error {
		cancel()
		return <-ended
	}, nil
}

func mirrorCount(ctx context.Context, c *client.Client) (func() error, error) {
	m, err := c.Mirror(ctx, client.MirrorOptions{Object: "bank", Path: []any{"count"}})
	return func() error {
		defer m.Close()
		_, err := m.Get(ctx)
		return err
	}, err
}

// startSyncsh starts a cluster, deploys the script named after the given object, and
// connects to the leader. The nodes are named after the purpose.
func (t *testbed) startSyncsh(purpose, object string, size int, durability string) (leader *client.Client, addr string, err error) {
	_, addr, err = t.startSyncshAt(t.plainSite(), purpose, object, size, durability)
	if err != nil {
		return nil, "", err
	}
	leader, err = t.dialSyncsh(addr)
	return leader, addr, err
}

// startSyncshAt is like startSyncsh, but returns the configuration of an administrator's client.
func (t *testbed) startSyncshAt(at site, purpose, object string, size int, durability string) (config client.Config, leader string, err error) {
	config.Timeout = timeout
	config.Addrs, err = t.freeAddrs(size)
	if err != nil {
		return config, "", err
	}
	args := []string{"node", t.path(object + ".lua"), "--join", strings.Join(config.Addrs, ","),
		"--expect", strconv.Itoa(size), "--durability", durability, "--log-level", "warn"}
	if at.secured {
		config.KeyFile = t.path(purpose + ".key")
		if _, err := t.output(t.syncsh, "keygen", config.KeyFile); err != nil {
			return config, "", err
		}
		args = append(args, "--key-file", config.KeyFile)
	}
	for i, addr := range config.Addrs {
		name := nodeName(purpose, i, size)
		own := []string{"--name", name, "--addr", addr}
		if durability != "memory" {
			own = append(own, "--data", filepath.Join(at.dir, name))
		}
		if err := t.start(name, at.command(t.syncsh, slices.Concat(args, own)...)); err != nil {
			return config, "", err
		}
	}
	err = t.await("syncsh", func(ctx context.Context) (err error) {
		leader, err = syncshLeader(ctx, config, object)
		return err
	})
	return config, leader, err
}

// nodeName returns the name of a cluster's ith node, and of its data directory.
func nodeName(purpose string, i, size int) string {
	return fmt.Sprintf("syncsh-%s-%d-of-%d", purpose, i+1, size)
}

// syncshLeader returns the leader's address once the given object is deployed.
func syncshLeader(ctx context.Context, config client.Config, object string) (string, error) {
	c, err := client.Dial(ctx, config)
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
