// Package syncsh embeds a syncsh node in a Go program, so that the program's own processes
// are the cluster. syncsh is a replicated in-memory database whose transactions are Lua methods.
//
//	n, err := syncsh.Start(ctx, syncsh.Config{
//		Name: "a", Dir: "data", Addr: "127.0.0.1:7400", Join: peers, Expect: 3,
//		Scripts: scriptsFS, Library: []string{"lock"},
//	})
//	if err != nil {
//		return err
//	}
//	defer n.Shutdown(context.Background())
//	c, err := n.Client(ctx)
//
// An embedded node is a full member. It serves the REPL, HTTP and metrics on its port, and
// can share a cluster with nodes that the syncsh command runs. The zero Config is a single
// node in memory without a port, for unit tests.
//
// # Caveats
//
// The package changes nothing process-wide: it installs no signal handler and leaves the
// garbage collector alone. It also assumes nothing about the process's memory, so the state
// has no quota unless you set Config.Memory or the cluster's setting state_bytes.
//
// Every copy of the program holds the whole state and runs every write. Restart the copies one
// at a time: the cluster is unavailable without a majority of its voters.
package syncsh
