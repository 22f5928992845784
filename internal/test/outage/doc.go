// Package outage tests whole nodes, with gossip and the Go client, in virtual time. It holds each
// fault of the network for longer than any timeout, lets an operator change the members, and checks
// that none of the defences disturbs a healthy cluster. Package chaos has the faults of real
// processes and disks.
//
// A seed fixes a run's cluster and faults, but not its timing. For more of them:
//
//	TEST_TIER=integration go test ./internal/test/outage -v -run 'TestOutages/large' -seeds 200
package outage
