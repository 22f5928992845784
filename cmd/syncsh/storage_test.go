package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/scripts"
)

// storageCmds returns the testscript commands for testing the syncsh commands that work on data
// directories and backups.
//
// "damage FILE OFFSET TO" copies FILE to the path TO, and changes the byte at OFFSET in the copy.
//
// "tear SEGMENT" appends an incomplete record to a log segment, as a crash during a write would.
//
// "differ DIR..." checks that no two of the data directories share a node id or a cluster id.
//
// "three" starts a cluster of three nodes, c1 to c3, with the objects counter, kv and lock.
//
// "off3" stops those nodes as a crash would.
//
// "alone NAME" restarts only the named node, and sets SYNCSH_CONNECT to its address.
// "minority NAME" does the same for a node that lacks a quorum, so it does not wait for readiness.
//
// "join NAME" starts another node, which joins the cluster as a learner. "down NAME" stops a node
// as a crash would.
//
// "unfounded" starts a node that waits for two more nodes before it bootstraps a cluster, and sets
// SYNCSH_CONNECT to its address. With "unfounded 0", the node waits to join an existing cluster
// instead.
func storageCmds() map[string]func(ts *testscript.TestScript, neg bool, args []string) {
	three := func(f func(*threeNodes, *testscript.TestScript, []string)) func(*testscript.TestScript, bool, []string) {
		return func(ts *testscript.TestScript, _ bool, args []string) {
			f(ts.Value(threeKey{}).(*threeNodes), ts, args)
		}
	}
	return map[string]func(ts *testscript.TestScript, neg bool, args []string){
		"damage": damageFile,
		"tear":   tearSegment,
		"differ": cmdDiffer,
		"three":  three(func(c *threeNodes, ts *testscript.TestScript, _ []string) { ts.Defer(c.kill); c.start(ts) }),
		"off3":   three(func(c *threeNodes, _ *testscript.TestScript, _ []string) { c.kill() }),
		"join":   three(func(c *threeNodes, ts *testscript.TestScript, args []string) { c.join(ts, args[0]) }),
		"down": three(func(c *threeNodes, _ *testscript.TestScript, args []string) {
			i := slices.IndexFunc(c.nodes, func(n *node.Node) bool { return n.Name() == args[0] })
			c.nodes[i].Kill()
		}),
		"unfounded": three(func(c *threeNodes, ts *testscript.TestScript, args []string) {
			ts.Defer(c.kill)
			conf := node.Config{Name: "u1", Expect: 3}
			if len(args) > 0 {
				conf = node.Config{Name: "u0"}
			}
			ts.Setenv("SYNCSH_CONNECT", c.add(ts, conf).Addr())
		}),
		"minority": three(func(c *threeNodes, ts *testscript.TestScript, args []string) {
			ts.Setenv("SYNCSH_CONNECT", c.add(ts, node.Config{Name: args[0]}).Addr())
		}),
		"alone": three(func(c *threeNodes, ts *testscript.TestScript, args []string) { c.startStandalone(ts, args[0]) }),
	}
}

// damageFile implements "damage FROM OFFSET TO", which copies a file with one bit flipped. The
// offset "last" is that of the last non-zero byte.
func damageFile(ts *testscript.TestScript, _ bool, args []string) {
	b, err := os.ReadFile(ts.MkAbs(args[0]))
	ts.Check(err)
	offset := len(bytes.TrimRight(b, "\x00")) - 1
	if args[1] != "last" {
		offset, err = strconv.Atoi(args[1])
		ts.Check(err)
	}
	b[offset] ^= 0x40
	ts.Check(os.WriteFile(ts.MkAbs(args[2]), b, 0o600))
}

func tearSegment(ts *testscript.TestScript, _ bool, args []string) {
	path := ts.MkAbs(args[0])
	b, err := os.ReadFile(path)
	ts.Check(err)
	end := (len(bytes.TrimRight(b, "\x00")) + 7) / 8 * 8
	copy(b[end:], "unfinished")
	ts.Check(os.WriteFile(path, b, 0o600))
}

func cmdDiffer(ts *testscript.TestScript, _ bool, args []string) {
	seen := map[string]string{}
	for _, dir := range args {
		c, err := persist.Inspect(ts.MkAbs(dir), persist.InspectOptions{})
		ts.Check(err)
		for _, id := range []string{c.Identity.Cluster, c.Identity.NodeID.String()} {
			if other, ok := seen[id]; ok || id == "" {
				ts.Fatalf("%s and %s are both of %q", other, dir, id)
			}
			seen[id] = dir
		}
	}
}

type threeKey struct{}

// threeNodes is the three-node cluster that one testscript file runs against. Each script has its
// own cluster, because scripts run concurrently.
type threeNodes struct {
	nodes []*node.Node
}

func (c *threeNodes) kill() {
	for _, n := range c.nodes {
		n.Kill()
	}
	c.nodes = nil
}

func (c *threeNodes) add(ts *testscript.TestScript, conf node.Config) *node.Node {
	conf.Addr, conf.Data, conf.Build = "127.0.0.1:0", ts.MkAbs(conf.Name), "test"
	n, err := node.Start(conf)
	ts.Check(err)
	c.nodes = append(c.nodes, n)
	return n
}

func (c *threeNodes) start(ts *testscript.TestScript) {
	var join []string
	for i := range 3 {
		n := c.add(ts, node.Config{Name: fmt.Sprintf("c%d", i+1), Expect: 3, Join: join})
		join = append(join, n.Addr())
	}
	for _, n := range c.nodes {
		awaitReady(ts, n)
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	err := deployWhenReady(ctx, c.nodes[0], scripts.Default())
	ts.Check(err)
	ts.Setenv("SYNCSH_CONNECT", c.nodes[0].Addr())
}

func (c *threeNodes) join(ts *testscript.TestScript, name string) {
	awaitReady(ts, c.add(ts, node.Config{Name: name, Join: []string{c.nodes[0].Addr()}}))
}

func (c *threeNodes) startStandalone(ts *testscript.TestScript, name string) {
	n := c.add(ts, node.Config{Name: name})
	awaitReady(ts, n)
	ts.Setenv("SYNCSH_CONNECT", n.Addr())
}

func awaitReady(ts *testscript.TestScript, n *node.Node) {
	select {
	case <-n.Ready():
	case <-n.Done():
		ts.Fatalf("%s stopped: %v", n.Name(), n.Err())
	case <-time.After(patience):
		ts.Fatalf("%s is not ready within %v", n.Name(), patience)
	}
}
