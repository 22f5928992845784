// Package effort scales a test to the make target that runs it. There are three levels:
//
//	make quick     go test -short
//	make test      go test
//	make thorough  TEST_THOROUGH=1 go test
//
// make thorough, which CI runs, covers every package whose tests import this one. A lower
// level should run a subset of what a higher one runs, so that CI checks all of it.
package effort

import (
	"os"
	"testing"
)

// Pick returns the argument for the current level.
func Pick[T any](quick, test, thorough T) T {
	switch {
	case os.Getenv("TEST_THOROUGH") == "1":
		return thorough
	case testing.Short():
		return quick
	}
	return test
}

// Sample returns the cases to run, starting with the first: one in every quick for make quick,
// one in every test for make test, and all of them for make thorough.
func Sample[T any](cases []T, quick, test int) []T {
	var sample []T
	for i := 0; i < len(cases); i += Pick(quick, test, 1) {
		sample = append(sample, cases[i])
	}
	return sample
}
