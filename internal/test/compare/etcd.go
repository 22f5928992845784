//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

func (t *testbed) etcdCluster() (*cluster, error) {
	version := t.version(t.etcd, "--version")
	if version == "" {
		return nil, missing("etcd", "make compare builds it")
	}
	addrs, err := t.freeAddrs(6)
	if err != nil {
		return nil, err
	}
	clients, peers := addrs[:3], addrs[3:]
	var members []string
	for i, peer := range peers {
		members = append(members, fmt.Sprintf("etcd-%d=http://%s", i+1, peer))
	}
	for i, member := range members {
		name, peerURL, _ := strings.Cut(member, "=")
		clientURL := "http://" + clients[i]
		err := t.start(name, t.command(t.etcd, "--name", name, "--data-dir", t.path(name), "--log-level", "error",
			"--listen-client-urls", clientURL, "--advertise-client-urls", clientURL,
			"--listen-peer-urls", peerURL, "--initial-advertise-peer-urls", peerURL, "--initial-cluster", strings.Join(members, ","),
			"--max-txn-ops", strconv.Itoa(batchSize),
			"--election-timeout", "5000")) // the load can starve heartbeats on a small host
		if err != nil {
			return nil, err
		}
	}
	all, err := etcd.New(etcd.Config{Endpoints: clients, Logger: zap.NewNop()})
	if err != nil {
		return nil, err
	}
	defer all.Close()
	var b etcdBank
	err = t.await("etcd", func(ctx context.Context) error {
		for _, addr := range clients {
			s, err := all.Status(ctx, addr)
			if err != nil {
				return err
			}
			if s.Leader == s.Header.MemberId {
				b.c, err = etcd.New(etcd.Config{Endpoints: []string{addr}, Logger: zap.NewNop()})
				return err
			}
		}
		return errors.New("no leader")
	})
	if err != nil {
		return nil, err
	}
	c := &cluster{name: string(etcd3), version: "etcd " + version, ledger: b, drivers: []driver{goDriver(etcd3, "", b)}}
	return c, c.openAccounts(t.ctx, t.accounts)
}

type etcdBank struct{ c *etcd.Client }

func (b etcdBank) open(ctx context.Context, first, end int) error {
	var puts []etcd.Op
	for i := first; i < end; i++ {
		puts = append(puts, etcd.OpPut(accountName(i), strconv.Itoa(openingBalance)))
	}
	_, err := b.c.Txn(ctx).Then(puts...).Commit()
	return err
}

func (b etcdBank) audit(ctx context.Context, first, end int) (sum int64, _ error) {
	var names []string
	for i := first; i < end; i++ {
		names = append(names, accountName(i))
	}
	accounts, err := b.get(ctx, names...)
	for i, a := range accounts {
		sum += a.balance * weight(first+i)
	}
	return sum, err
}

// increment writes a key and uses its version as the counter. etcd has no atomic add, and a
// compare-and-swap loop on one key would mostly measure conflicts.
func (b etcdBank) increment(ctx context.Context) error {
	_, err := b.c.Put(ctx, "counter", "")
	return err
}

func (b etcdBank) count(ctx context.Context) (int64, error) {
	r, err := b.c.Get(ctx, "counter")
	if err != nil || len(r.Kvs) == 0 {
		return 0, err
	}
	return r.Kvs[0].Version, nil
}

// transfer is an optimistic transaction: it reads both accounts, and writes them unless either
// has changed.
func (b etcdBank) transfer(ctx context.Context, from, to string, amount int64) error {
	for {
		a, err := b.get(ctx, from, to)
		if err != nil {
			return err
		}
		if a[0].balance < amount {
			return errors.New("insufficient funds")
		}
		r, err := b.c.Txn(ctx).If(
			etcd.Compare(etcd.ModRevision(from), "=", a[0].revision),
			etcd.Compare(etcd.ModRevision(to), "=", a[1].revision),
		).Then(
			etcd.OpPut(from, strconv.FormatInt(a[0].balance-amount, 10)),
			etcd.OpPut(to, strconv.FormatInt(a[1].balance+amount, 10)),
		).Commit()
		if err != nil || r.Succeeded {
			return err
		}
	}
}

func (b etcdBank) balance(ctx context.Context, account string) (int64, error) {
	r, err := b.c.Get(ctx, account)
	if err != nil || len(r.Kvs) == 0 {
		return 0, err
	}
	return strconv.ParseInt(string(r.Kvs[0].Value), 10, 64)
}

type etcdAccount struct{ balance, revision int64 }

// get reads accounts in one request. It uses etcd's serializable mode, which saves a quorum
// round. That is safe because the client talks to the leader, and a transfer's transaction
// fails if the read was stale.
func (b etcdBank) get(ctx context.Context, names ...string) ([]etcdAccount, error) {
	gets := make([]etcd.Op, len(names))
	for i, name := range names {
		gets[i] = etcd.OpGet(name, etcd.WithSerializable())
	}
	r, err := b.c.Txn(ctx).Then(gets...).Commit()
	if err != nil {
		return nil, err
	}
	accounts := make([]etcdAccount, len(names))
	for i, response := range r.Responses {
		kvs := response.GetResponseRange().Kvs
		if len(kvs) == 0 {
			return nil, fmt.Errorf("%s does not exist", names[i])
		}
		accounts[i].revision = kvs[0].ModRevision
		if accounts[i].balance, err = strconv.ParseInt(string(kvs[0].Value), 10, 64); err != nil {
			return nil, err
		}
	}
	return accounts, nil
}
