package main

import (
	"testing"

	"github.com/syncsh/syncsh/client"
)

// The flag -c would override the variable that has the user's secret.
func TestUndoFlagsLeaveALoginToItsVariable(t *testing.T) {
	conf := client.Config{Addrs: []string{"10.0.0.1:7400"}, User: "dora"}
	for fromVariable, want := range map[bool]string{true: "--data DIR", false: "--data DIR -c syncsh://dora@10.0.0.1:7400"} {
		if got := undoFlags(conf, "", fromVariable); got != want {
			t.Errorf("with fromVariable = %v: got %q, want %q", fromVariable, got, want)
		}
	}
}
