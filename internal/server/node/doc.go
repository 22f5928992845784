// Package node runs a replica. It provides the goroutines, sockets, timers, service port
// and data directory.
//
// One goroutine, the loop, feeds the replica, and the log writer waits for the disk. The applier
// owns the Lua state machine. A pool of readers runs queries on versions of its state. Each
// connection has a reader and a writer goroutine. Start reading at loop.go; start.go covers
// the time before the node belongs to a cluster.
//
// A file's name begins with its job:
//
//	start, stop  from the data directory to a cluster, and back
//	loop         feeding the replica
//	apply, read  the applier and the readers
//	port         accepting and authenticating connections
//	client       the requests of a client's connection
//	peer         the connections between members
//	disk, backup watching the data directory, and copying snapshots
//	status       health, alarms and the log
package node
