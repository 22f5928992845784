package undo

import (
	"errors"
	"testing"

	"github.com/syncsh/syncsh/internal/builtin/ledger"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

// divergedReplay returns a replay whose object o was filled by one chunk, and then changed by another on the actual machine.
func divergedReplay(t *testing.T, fill, mistake string) *Replay {
	machine := func(chunks ...string) *luafsm.Machine {
		tracer := replayWithScripts(t, command.Script{Name: "o.lua", Source: `object "o"`}).actual
		for _, chunk := range chunks {
			effect := tracer.Rerun(&luafsm.Effect{Index: uint64(tracer.Machine().Index()) + 1}, command.AppendExec(nil, chunk, codec.AppendArrayLen(nil, 0)))
			if _, err := command.ParseResult(effect.Result); err != nil {
				t.Fatal(err)
			}
		}
		return tracer.Machine()
	}
	return NewReplay(machine(fill, mistake), machine(fill), &Mistake{}, func(int64) error { return nil })
}

const fillRows = `o.rows = {} for i = 1, 200 do o.rows["row" .. i] = {n = i / 7, text = ("x"):rep(i), tags = {"a", true}} end`

// The measured size never exceeds that of the steps, or a repair that fits could be refused. It is close
// enough for the steps to fit their buffer.
func TestMeasuredSizeIsCloseBelowTheSteps(t *testing.T) {
	for name, mistake := range map[string]string{
		"one large value":    `o.rows = nil`,
		"many records":       `o.rows = {}`,
		"many strings":       `for _, row in pairs(o.rows) do row.text = "" end`,
		"many numbers":       `for _, row in pairs(o.rows) do row.n = -1 end`,
		"many lists":         `for _, row in pairs(o.rows) do row.tags = 1 end`,
		"values to take out": `for i = 1, 200 do o.rows[i] = i end`,
	} {
		r := divergedReplay(t, fillRows, mistake)
		if err := r.Compare(); err != nil {
			t.Fatal(err)
		}
		size, paths := r.measure(), r.damaged.appendPaths(nil, nil)
		var w chunkWriter
		for _, p := range paths {
			if err := w.set(p, valueAt(r.repaired, p)); err != nil {
				t.Fatal(err)
			}
		}
		if steps := int64(len(w.steps)); size.encoded > steps || size.room() < steps || size.paths != len(paths) {
			t.Errorf("%s: measured %d bytes and %d paths, but there are %d and %d", name, size.encoded, size.paths, steps, len(paths))
		}
	}
}

// A comparison of many differences stops as soon as memory runs short.
func TestComparisonStopsWithoutMemory(t *testing.T) {
	for _, mistake := range []string{`o.rows = {}`, `for _, row in pairs(o.rows) do row.n = -1 end`} {
		r := divergedReplay(t, fillRows, mistake)
		errFull, calls := errors.New("no memory"), 0
		r.afford = func(int64) error {
			calls++
			if calls > 50 {
				return errFull
			}
			return nil
		}
		if err := r.Compare(); err != errFull || r.measure().paths > 50 {
			t.Errorf("%s: got the error %v after %d paths, expected %v after at most 50", mistake, err, r.measure().paths, errFull)
		}
	}
}

// Corrections count like steps: their measured size is below their encoding, and they need memory.
func TestCorrectionsAreMeasured(t *testing.T) {
	wrong := ledger.Row{Entry: ledger.Entry{Move: ledger.Move{Amount: 30, From: "ann", To: "shop"}, Tag: "books"}, ID: "order/1", CallerKey: "order/1"}
	right := wrong
	right.Amount = 20
	c := ledgerCorrection{payments: []*difference{{pair: pair{was: wrong, is: right}}}, holds: map[string]bool{"order/2": false}}
	var size repairSize
	size.addCorrections(c)
	if encoded := int64(len(c.appendArguments(nil))); size.encoded > encoded || size.encoded < encoded/3 || size.toTry() < 3*correctionBytes {
		t.Errorf("measured %d bytes, and %d to try them, for two corrections and a hold of %d bytes", size.encoded, size.toTry(), encoded)
	}
}
