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

// A node's lack of memory is the error of the dry run, and not the outcome that it predicts.
func TestRefusedLoanIsNoOutcome(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("s.lua", `local S = object "s"
local function long() return #("x"):rep(1e6) end
function S.replicated:write() return long() end
function S.query:read() return long() end`)
	v := r.m.Publish()
	defer v.Release()
	for name, query := range map[string][]byte{
		"chunk": command.AppendExecQuery(nil, command.ExecDryRun, "return s:write()", args()),
		"call":  command.AppendExplain(nil, "s", "write", args()),
		"query": command.AppendExplain(nil, "s", "read", args()),
	} {
		q := &Querier{Lend: func(int) error { return errors.New("full") }}
		if res := decodeResult(t, q.Query(v, query, nil)); res.Code != command.CodeOverloaded {
			t.Errorf("%s: got %v, want %v", name, res.Code, command.CodeOverloaded)
		}
		q.Lend = func(int) error { return nil }
		if res := decodeResult(t, q.Query(v, query, nil)); res.Code != command.CodeOK {
			t.Errorf("%s, with memory: got %v", name, res.Code)
		}
	}
}
