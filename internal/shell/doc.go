// Package shell runs client-side Lua, in which a cluster's objects are globals. It needs no
// terminal or node, and builds for js/wasm. Package repl provides the terminal, and package
// luatext formats values and errors.
//
// # Guarantees
//
// A Session is one Lua state with the full standard library. Scheduling is cooperative:
// each chunk, timer function and callback runs as a task, one task runs at a time, and a
// task yields only when it waits (for a call, sleep, await, a command or I/O). A waiting
// task does not block the others. Callbacks run in the order in which their responses
// arrived or their timers fired.
//
// Replicated methods are proposed to the log, queries and field reads are sent to the
// cluster, and local methods run in the client. Assigning to state is an error that
// suggests a method to call instead.
//
// Client code gets real tables. A lazy proxy would break code that sorts, changes or keeps what it
// fetched. The compiler records where t[k] is only indexed, measured or passed on
// (internal/lua/luacode/use.go), and only there does the shell substitute an unread path
// (fields.go). So local rows = inv.rows copies the whole table.
//
// # Requirements
//
// Session methods may be called from any goroutine but, unless documented otherwise, not
// from functions that Lua calls. Close stops any running tasks.
//
// # .table is frozen
//
// The command .table keeps the clauses that it has (see package records), since scripts rely on them,
// but it gets no further clause, aggregate or syntax. New kinds of question belong to SQL, in
// package sqlquery, so that users have one query language to learn.
//
// # Where to start reading
//
// session.go defines Session, task.go the scheduler, and objects.go the object proxies.
// fields.go and paging.go read state, io.go and file.go implement I/O, local.go runs local
// methods, and compile.go compiles input. catalog.go, output.go, work.go and diagnostics.go
// each have one part of a Session's state. Tables are read and written through package luatable.
package shell
