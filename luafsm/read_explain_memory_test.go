package luafsm

import (
	"errors"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

func TestDryRunBorrowsForItsReport(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("s.lua", `local S = object "s" function S:init() self.rows = {} for i = 1, 300 do self.rows[i] = ("x"):rep(1e4) end end`)
	r.set("call_bytes", explainLoanMin)
	v := r.m.Publish()
	defer v.Release()
	for _, c := range []struct {
		source string
		free   int
		want   command.Code
	}{
		{"s.n = 1", 0, command.CodeOK},
		{"table.remove(s.rows, 299)", explainLoanMin / 2, command.CodeOverloaded},
		{"table.remove(s.rows, 299)", explainLoanMin, command.CodeOK}, // on an idle node, any report fits
	} {
		q := NewQuerier()
		borrowed := 0
		q.Lend = func(n int) error {
			borrowed += n
			if borrowed > c.free {
				return errors.New("full")
			}
			return nil
		}
		res := decodeResult(t, q.Query(v, command.AppendExecQuery(nil, command.ExecDryRun, c.source, args()), nil))
		if res.Code != c.want {
			t.Errorf("%s with %d bytes free: got %v, want %v", c.source, c.free, res.Code, c.want)
		}
	}
}
