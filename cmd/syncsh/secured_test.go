package main

import (
	"context"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/scripts"
)

// cmdSecured starts a single-node cluster and sets the script's variable $SECURED to its address.
// Clients must authenticate, either with the key in the file cluster.key or with a user's login.
func cmdSecured(ts *testscript.TestScript, _ bool, _ []string) {
	n, err := node.Start(node.Config{Name: "s1", Addr: "127.0.0.1:0", Single: true, KeyFile: ts.MkAbs("cluster.key"), Build: "test"})
	ts.Check(err)
	ts.Defer(n.Kill)
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	err = deployWhenReady(ctx, n, scripts.Default())
	ts.Check(err)
	ts.Setenv("SECURED", n.Addr())
}
