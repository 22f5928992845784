// Package watch delivers a node's state changes, events and live query results to the
// clients that have subscribed to them.
//
// The applier reports to a [Hub], and never waits for it. The Hub queues an [Update] for
// each [Watch] that is affected, within one memory limit. A consumer drains a Watch at its
// own pace, or leaves that to a [Group]. A consumer that falls too far behind loses its
// watch, and starts over.
//
// Live queries run on a goroutine of their own (live.go), and their results take the same
// path as other updates.
//
// The package has no connections and no encodings for clients: package node serves the
// native protocol, and package web serves HTTP. It reaches its node only through [Host].
//
// # Watches, mirrors and live queries
//
// The applier encodes a call's watched changes once for all subscribers (luafsm/read_watch.go). A
// watch begins as a query, which gives it a position in the log: earlier changes are in its initial
// value, and later ones arrive as updates.
//
// A mirror is a watch whose client applies the changes to a copy. Its promises rest on progress
// reports (progress.go). For a heartbeat, the node makes one linearizable read for all its watches,
// and then tells each client that it has everything up to that index. That bounds the copy's age.
// To read its own write, a client requests a report for the write's index.
//
// A live query is a mirror of a query's result. The query runs on a view that records the key
// ranges it reads (luafsm/state/reads.go), and commits list the keys they write. One goroutine
// (live.go) repeatedly takes a step from the applier: the writes since the last step and, if a
// query has to run, a version. It matches the writes against an interval tree of the reads, and
// reruns the queries that were hit (luafsm/live.go). A query registers its reads before the next
// step is matched, so every write is either in the version that it ran on or matched later. A
// progress report waits for a pending rerun, which is all that the mirror's promises need.
//
// Subscribers with the same query share one run, until it calls caller(); then each user gets their
// own. Code that reads state for a query must record the read, and TestEveryReadIsRecorded fails
// for a new path that doesn't. Live queries take turns between users in a queue of their own
// (luafsm/internal/runqueue), since one run may serve many connections.
//
// A client's mirrors and live queries share one connection (client/shared.go; over HTTP,
// internal/server/web/shared.go). Each is opened by a request of its own, so the others are not
// disturbed. A gateway and "syncsh web" put all their clients' subscriptions on that connection,
// with a bounded backlog for each (internal/server/web/relay.go).
package watch

import (
	"log/slog"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
)

// A Host is the node of a Hub. Any goroutine may call its methods, which must not block.
type Host interface {
	// Submit passes a request to the replica.
	Submit(from replica.Replier, req wire.Request)
	// SetWatched calls Replica.SetWatched.
	SetWatched(watched bool)
	// WakeApplier makes the applier call Hub.Step, even if it has no work.
	WakeApplier()
	// Clock returns a value that changes regularly while the node is responsive.
	Clock() int64
	// Users returns the cluster's current users.
	Users() access.Users
	// LoggedIn reports whether a user still exists unchanged.
	LoggedIn(access.User) bool
	// Pin retains a version, which the caller must hold.
	Pin(*luafsm.Version) Pin
	// AwaitRoom waits for a garbage collection if the heap overruns its limit.
	AwaitRoom()
}

// A Pin retains a version until it is closed, or evicted by the node to free memory.
type Pin interface {
	// Use retains and returns the version, or returns nil if the pin was evicted or closed.
	Use() *luafsm.Version
	Close()
}

// Memory is a share of the node's memory budget, in bytes.
type Memory interface {
	Add(n int64) int64
	// Take adds n bytes if they fit, and reports whether they did.
	Take(n int64) bool
	Limit() int64
	// Shed records that something was refused or evicted because of the limit.
	Shed()
}

// Config holds what a Hub needs from its node.
type Config struct {
	Host Host
	// Memory is for updates, initial values and live queries. QueryMemory is for what a live
	// query allocates while it runs.
	Memory, QueryMemory Memory
	HasSpare            func() bool // see luafsm.Querier
	// Print receives the output of print in live queries.
	Print func(object, text string)
	Muted func() bool // see luafsm.Options.Muted
	Log   *slog.Logger
	// Done is closed when the node stops.
	Done <-chan struct{}
	// ConnectionsMax is the node's limit on client connections. A watch of a path or a topic
	// may use as much memory as a connection, so the same limit applies to those.
	ConnectionsMax int
	// BeforeTasks, if not nil, is called before the distributor takes its tasks. Tests use it
	// to delay the distributor.
	BeforeTasks func()
}

// A signal wakes one goroutine. Setting it never blocks.
type signal chan struct{}

func newSignal() signal { return make(signal, 1) }

func (s signal) set() {
	select {
	case s <- struct{}{}:
	default:
	}
}
