// Package model tests the state machine's features in combination. Digests can't reveal a
// bug that all replicas share, so each seed records a random run and checks these
// properties of it:
//
//   - restore: a restored state machine behaves like one that never stopped.
//   - batching: the way commands are grouped into entries changes no result or ordering
//     guarantee, and causes no starvation.
//   - stepwise: a stepwise migration produces the same state as an ordinary one.
//   - sessions: a login that opens many sessions does not displace the only one of another.
//   - loads: a load gives its objects the backup's state and timers, and changes no others.
//   - indexes: an index answers as a scan does, and a unique one has no duplicate.
//   - schemas: an object matches its class, unless it is being migrated or its checks are suspended.
//   - watch: replaying the changes that a watch reports rebuilds the state.
//   - live: a live query has the result that running it again would give.
//   - history: "at" shows the past state, "blame" explains it, and "rehearse" finds no
//     difference if the code is unchanged.
//
// To cover a new command or setting, add a row to the "actions" table in actions_test.go.
// To cover a Lua feature, add a method to testdata/object.lua, or an operation to
// testdata/junk.lua. To check a new property, write a function that takes a recorded run
// and add it to the "oracles" table. To assert that runs reach a state, add a row to the
// "expected" table.
//
//	make release-check ONLY=model                 # more seeds
//	FIRST_SEED=17 SEEDS=1 go test ./internal/test/model -run 'TestModel$' -v  # one seed, with its log
//	go test ./internal/test/model -version 2      # an earlier machine version, which fails
package model
