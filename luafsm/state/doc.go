// Package state holds the tables that replicated and query code sees: their
// content, versions, undo, digest and encoding.
//
// # What it promises
//
// Everything that can be observed of a table (order, length, encoding, digest,
// dump, the work that is charged) is a function of its content, never of the
// history that led to it. A call is Begin, writes, then Commit or Rollback;
// Rollback restores the state exactly. After Commit the state is a tree of
// plain values. A Version shows the state as it was when it was published, for
// as long as it is held, whatever the writer does meanwhile.
//
// # What it asks of the caller
//
// One goroutine at a time, the writer, uses a Store, the tables made by it and
// Publish. Any goroutine may read tables that are in the state through a
// Version that it holds: Get, Len, Next, Iter, Each, AppendValue, Dump. A query
// makes its own tables with a Store of its own, which no other goroutine uses,
// and checks Table.Store before it writes. Every write to a table that is in
// the state happens between Begin and Commit or Rollback. A table that a commit
// took out of the state isn't used after it.
//
// # Storage
//
// The sequence of a table is the keys 1..n without a hole, with the largest such
// n. Setting or removing any key takes logarithmic time, however much n changes.
// A record, a short list or a tiny map is one slice of values, and records with
// the same fields share their keys. Any other table has two trees: one for the indexes,
// holes or not, and one for the remaining keys.
// Order: 1..n, false, true, numbers ascending, strings bytewise, and in tables
// outside the state tables and functions in the order of their insertion.
//
// # Versions
//
// Publish gives the present epoch to a version and starts the next. Contents
// and tree nodes carry the epoch that made them; the writer changes in
// place what is newer than the newest version held, and copies what is not.
// The content that a version needs stays reachable from the newer one, and goes
// when the version is released: on the next write to the table, or by Sweep, a
// little of which every Begin does.
//
// # Where to start reading
//
// table.go has the operations; content.go, shape.go, ints.go and btree.go what is
// under them; store.go a call and its undo; header.go and tree.go the check at the
// end of a call; version.go, retained.go, digest.go, size.go, encode.go and dump.go the rest.
package state
