// Package vm interprets replicated Lua code: deterministically, on the tables of package state, and within a budget.
//
// A [Thread] is one Lua state with its budget. The package knows nothing of objects, timers, events, indexes
// or the log. The state machine embeds a Thread in each call's context, and answers the interpreter's few
// questions about objects through Thread.Objects.
//
// # Guarantees
//
// The same code, tables and [Bounds] give the same results, errors and charges on every architecture. A fast
// path charges what the general path does, and state.Store.NoFastPaths disables it. Package charge has the prices.
//
// # Caller's obligations
//
// Only one goroutine at a time may use a Thread. Errors are raised as panics, so Lua code must run inside
// [Thread.Protect]. Once Thread.Broken is set, the caller must give the Thread a new Lua state.
//
// A standard function is one *lua.LFunction, in [Standard], because fast paths and traces compare addresses.
//
// # Files
//
// Start with thread.go and budget.go. Then:
//
//   - interpreter.go: what the two interpreters have in common
//   - interp.go, code.go, loop.go, general.go, frames.go: the interpreter from machine version 3 on
//   - access.go, intrinsics.go, shortcuts.go: its fast paths for tables, for the dialect and for library functions
//   - gopher.go: gopher-lua's interpreter, which replays entries of machine versions 1 and 2
//   - dialect.go, operators.go: constructors, closures, operators and metatables
//   - errors.go, failure.go: raising and catching errors
//   - lib_*.go: the standard functions that need no object
//   - probe.go, trace*.go: observers, for traces, profiles and coverage
package vm
