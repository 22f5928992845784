// Package play implements the playground of `syncsh play`: a cluster in virtual time with a
// Lua prompt. It uses no network or files, and builds for js/wasm. Package page serves the
// UI.
//
// The page sends a JSON Request and receives an Answer. Virtual time advances only on
// request, so the page controls the speed. Lua input can reach only the cluster: it has no
// files, processes, network or modules, each input has a budget, and buffered output is
// bounded.
//
// play.go handles requests, game.go drives the simulation, log.go tracks the nodes' logs
// for display, and prompt.go executes input, also for the console of a real cluster.
package play
