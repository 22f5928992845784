// Package sample is input for the tests of the gotest command. It has one test for each outcome
// that the command's report distinguishes.
package sample

import (
	"os"
	"testing"
)

func TestPasses(t *testing.T) {
	t.Run("row", func(t *testing.T) { t.Log("detail of a passing test") })
}

func TestFails(t *testing.T) { t.Error("detail of a failing test") }

func TestExits(t *testing.T) {
	t.Log("last words")
	os.Exit(3)
}

func TestTool(t *testing.T) {
	t.Run("row", func(t *testing.T) { t.Skip("frobnicator is not installed") })
}

func TestLong(t *testing.T) { t.Skip("takes minutes: make long") }

func BenchmarkRows(b *testing.B) {
	b.Run("row", func(b *testing.B) { b.ReportMetric(0, "ns/op") })
}
