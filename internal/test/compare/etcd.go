//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

func (t *testbed) etcdCluster() (*cluster, error) {
	c, _, err := t.startEtcd(t.plainSite(), etcd3)
	return c, err
}

// startEtcd starts three members with the accounts, and a driver at their leader.
func (t *testbed) startEtcd(at site, s system) (*cluster, etcd.Config, error) {
	version := t.version(t.etcd, "--version")
	if version == "" {
		return nil, etcd.Config{}, missing("etcd", "make compare builds it")
	}
	config, err := t.startEtcdMembers(at)
	if err != nil {
		return nil, config, err
	}
	leader, err := t.etcdLeader(config)
	if err != nil {
		return nil, config, err
	}
	b, err := dialEtcd(config, leader)
	if err != nil {
		return nil, config, err
	}
	c := &cluster{name: string(s), version: "etcd " + version, addr: leader, ledger: b, drivers: []driver{goDriver(s, "", b)}}
	return c, config, c.openAccounts(t.ctx, t.accounts)
}

// startEtcdMembers starts the processes, and returns the configuration of a client for all of them.
func (t *testbed) startEtcdMembers(at site) (etcd.Config, error) {
	addrs, err := t.freeAddrs(9)
	if err != nil {
		return etcd.Config{}, err
	}
	clients := addrs[:3]
	peers := addrs[3:6]
	webs := addrs[6:]
	config := etcd.Config{Endpoints: clients, Logger: zap.NewNop()}
	args := []string{"--log-level", "error", "--max-txn-ops", strconv.Itoa(batchSize),
		"--election-timeout", "5000"} // the load can starve heartbeats on a small host
	scheme := "http"
	if at.secured {
		cert, key, err := t.makeCertificate()
		if err != nil {
			return config, err
		}
		config.TLS, err = trusting(cert)
		if err != nil {
			return config, err
		}
		scheme = "https"
		args = append(args, "--cert-file", cert, "--key-file", key, "--peer-auto-tls")
	}
	var members []string
	for i, peer := range peers {
		members = append(members, fmt.Sprintf("etcd-%s-%d=%[1]s://%[3]s", scheme, i+1, peer))
	}
	for i, member := range members {
		name, peerURL, _ := strings.Cut(member, "=")
		clientURL := scheme + "://" + clients[i]
		own := []string{"--name", name, "--data-dir", filepath.Join(at.dir, name),
			"--listen-client-urls", clientURL, "--advertise-client-urls", clientURL,
			// Otherwise gRPC over TLS goes through Go's HTTP server, which is slower.
			"--listen-client-http-urls", scheme + "://" + webs[i],
			"--listen-peer-urls", peerURL, "--initial-advertise-peer-urls", peerURL, "--initial-cluster", strings.Join(members, ",")}
		if err := t.start(name, at.command(t.etcd, slices.Concat(args, own)...)); err != nil {
			return config, err
		}
	}
	return config, nil
}

// trusting returns the configuration of a client that trusts the certificate in a file.
func trusting(file string) (*tls.Config, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(text)
	return &tls.Config{RootCAs: roots}, nil
}

// etcdLeader waits for a leader, and returns its address.
func (t *testbed) etcdLeader(config etcd.Config) (leader string, _ error) {
	all, err := etcd.New(config)
	if err != nil {
		return "", err
	}
	defer all.Close()
	err = t.await("etcd", func(ctx context.Context) error {
		for _, addr := range config.Endpoints {
			s, err := all.Status(ctx, addr)
			if err != nil {
				return err
			}
			if s.Leader == s.Header.MemberId {
				leader = addr
				return nil
			}
		}
		return errors.New("no leader")
	})
	return leader, err
}

// dialEtcd returns a client of one member.
func dialEtcd(config etcd.Config, addr string) (etcdBank, error) {
	config.Endpoints = []string{addr}
	c, err := etcd.New(config)
	return etcdBank{c}, err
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
// round. That is safe because an audit talks to the leader, and a transfer's transaction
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
