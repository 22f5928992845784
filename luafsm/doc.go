// Package luafsm is the deterministic Lua machine: objects written in Lua whose
// every call is atomic, bounded and equal on every replica.
//
// # What it promises
//
// Two machines that applied the same batches at the same indexes, or one of
// which was restored from a dump of the other, have equal digests, give equal
// results and errors, and charge equal budgets, on every architecture. A call
// that fails changes nothing. No input, committed or not, ends the process or
// runs for ever.
//
// # What it asks of the caller
//
// One goroutine at a time uses a Machine; it is the applier. Versions and
// Queriers run on other goroutines while it goes on. After each Apply the caller
// looks at Err: once it isn't nil, the node has to stop.
//
// # Panics
//
// What scripts and entries can cause is an error of that call. A Go panic inside
// gopher-lua is one too, and the Lua state is replaced after it. What remains
// panics with its reason: the machine's own data can't be committed.
//
// # Files
//
// Start with Apply in machine.go. The files form these groups:
//
//   - State machine: machine.go applies commands and roots.go indexes objects. limits.go,
//     quota.go, holders.go, autopilot.go and users.go hold the replicated configuration.
//     upgrade.go raises the machine version, and quirks.go lists how earlier versions differ.
//   - Runtime: source.go, dialect.go, code.go and memo.go compile scripts; program.go,
//     define.go and modules.go load them. exec.go holds the budget and context of a running
//     call, meta.go the operators, and owner.go the object that a call acts for. strict.go checks
//     arguments against annotations. raise.go, errors.go and remedy.go turn failures into results.
//   - Interpreters: interpreter.go is their interface. vm*.go run the bytecode, and gophervm.go
//     replays entries of machine versions 1 and 2.
//   - Library: sandbox.go is the allowlist. base.go, tables.go, ordered.go, json.go and own.go
//     implement the functions that need the state or the call, and host.go connects the pure
//     ones in internal/lua.
//   - Deploys: deploy.go deploys, creates and drops. scriptname.go validates names,
//     instances.go selects the instances that a deploy affects, startup.go handles startup
//     files, history.go keeps what a deploy replaced, and stepwise.go runs migrations in steps.
//   - Sessions: sessions.go makes a retried command take effect once, chosen.go handles ids
//     that clients choose, and streak.go batches the writes of consecutive calls.
//   - Timers: timers.go sets and fires them, and failed.go keeps those that failed. waits.go
//     retries timers and migration steps that were blocked by a migration or the quota.
//   - Readers: version.go has versions, snapshots and queries, of which describe.go, page.go
//     and explain.go implement some. watch.go and events.go feed subscribers.
//   - Offline tools: rehearse.go and compare.go examine history; rebase.go and resetclock.go
//     prepare a restored state for a new cluster.
//
// The tables are in luafsm/state, and the compiler is in internal/lua.
package luafsm
