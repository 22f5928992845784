//go:build !chaos

package main

import "github.com/syncsh/syncsh/internal/server/service"

// underFaults does nothing. Fault injection requires a build with -tags chaos.
func underFaults(*service.Config) {}
