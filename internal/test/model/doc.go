// Package model tests the state machine's features in combination. Digests can't reveal a fault
// that all replicas share, so each seed records a random run and checks equivalences on it:
//
//   - restore: a restored machine continues like one that never stopped.
//   - batching: entry boundaries change no result or ordering guarantee, and starve nothing.
//   - stepwise: a stepwise migration ends where the ordinary one does.
//   - watch: the changes that a watch reports rebuild the state.
//   - history: at shows what was, blame explains it, and rehearse of unchanged code finds no
//     difference.
//
// To cover a new command or setting, add a row to actions in actions_test.go. To cover a Lua
// feature, add a method to testdata/object.lua, or an operation to testdata/junk.lua. A new
// oracle is a function of a recorded run and a row in oracles. A row in expected proves that
// runs reach a state.
//
//	make model                                    # more seeds
//	go test ./internal/test/model -seed 17 -v     # one seed, with its log
//	go test ./internal/test/model -version 2      # an earlier machine version, which fails
package model
