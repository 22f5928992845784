// Package outage tests whole nodes, with gossip and the Go client, in virtual time. It holds each
// fault of the network for longer than any timeout, lets an operator change the members, and checks
// that none of the defences disturbs a healthy cluster. Package chaos has the faults of real
// processes and disks.
//
// Its clusters have three or five voters, with or without a key and latency.
//
//   - Each fault lasts longer than any timeout: partitions, a frozen node, stalled connections, a limit on the
//     size of packets, a hung resolver, a node that can't dial out, and a full or slow disk. Calls, status and
//     alarms are checked meanwhile. A new client, a watch and a mirror must be served in each node's region,
//     whether the cluster is busy or idle.
//   - An operator adds, stops, wipes and moves nodes as the manual allows, at random moments from before the
//     bootstrap on. There must be no second cluster or lost call, and the cluster must converge by itself.
//   - Faults and the operator's tasks overlap at random for a minute. Then the cluster and its clients must
//     recover by themselves, with no alarm, goroutine or budgeted byte left.
//   - Congestion delays all messages between the nodes by about 3 s, with and without an election. A lock must
//     not get a second holder when the leader then dies. The replica's own tests delay clock reports by up to
//     an hour.
//   - Slow syncs delay no read, and a leader whose disk dies is replaced.
//   - A healthy cluster that is idle, slow, distant or busy has no election, alarm, warning or failed call in
//     ten minutes.
//
// A seed fixes a run's cluster and faults, but not its timing. For more of them:
//
//	TEST_TIER=integration SEEDS=200 go test ./internal/test/outage -v -run 'TestOutages/large'
package outage
