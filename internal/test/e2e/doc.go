// Package e2e tests clusters of real processes. It builds the binary, starts and kills
// nodes, and checks what survives. It also runs the commands in README.md,
// the manual and examples/ verbatim (page_test.go), and the generated clients in other
// languages (clients_test.go). It contains only tests.
package e2e
