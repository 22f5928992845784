package main

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// Linearizability is checked twice. First, history.answered compares each response with the
// state at its log index. That check is complete and needs no search, but it trusts the
// reported index. Second, this file uses porcupine to check the same calls from only their
// start times, end times and results.

const (
	// linearMax limits the operations checked per object, since porcupine's search can take
	// exponential time.
	linearMax = 400
	// linearTime is the timeout for each search. A timeout is not a failure.
	linearTime = 2 * time.Second
)

// tally is the input or output of an operation that increments or reads a counter.
type tally struct {
	adds    bool
	unknown bool // the result is unknown
	value   int64
}

// tallyModel is the sequential specification of a counter.
var tallyModel = porcupine.Model{
	Init: func() any { return int64(0) },
	Step: func(state, input, output any) (bool, any) {
		n := state.(int64)
		in := input.(tally)
		out := output.(tally)
		if in.adds {
			n++
		}
		return out.unknown || out.value == n, n
	},
	DescribeOperation: func(input, output any) string {
		in, out := input.(tally), output.(tally)
		name := "get"
		if in.adds {
			name = "add"
		}
		if out.unknown {
			return name + " -> ?"
		}
		return fmt.Sprintf("%s -> %d", name, out.value)
	},
}

// linear checks the histories of the counter, the ledger's total and the count of each
// ledger id.
func (h *history) linear() {
	objects := map[string][]*op{}
	var names []string
	add := func(name string, o *op) {
		if objects[name] == nil {
			names = append(names, name)
		}
		objects[name] = append(objects[name], o)
	}
	for _, o := range h.ops {
		switch {
		case o.first != nil || o.stale: // a retry is part of its original call
		case o.kind == opInc || o.kind == opCounter:
			add("counter", o)
		case o.kind == opAdd:
			add("ledger", o)
			add(fmt.Sprintf("ledger %d", o.id), o)
		case o.kind == opLedger:
			add("ledger", o)
		case o.kind == opCount && o.about.by != nil:
			add(fmt.Sprintf("ledger %d", o.about.id), o)
		}
	}
	for _, name := range names {
		h.linearObject(name, objects[name])
	}
}

func (h *history) linearObject(name string, ops []*op) {
	end := int64(math.MaxInt64)
	if len(ops) > linearMax {
		end = int64(ops[linearMax].began)
		ops = ops[:linearMax]
	}
	var list []porcupine.Operation
	for i, o := range ops {
		out := tally{value: o.value}
		returned := int64(o.ended)
		if !o.known || returned >= end { // the result is missing or too late to check, so only the call's effect matters
			if _, took := h.effects[o.id]; !o.kind.writes() || !took {
				continue
			}
			out.unknown, returned = true, math.MaxInt64
		}
		if o.kind == opAdd && name != "ledger" {
			out.value = 1
		}
		list = append(list, porcupine.Operation{ClientId: i, Input: tally{adds: o.kind.writes()}, Call: int64(o.began), Output: out, Return: returned})
	}
	if len(list) == 0 {
		return
	}
	h.w.stats.Histories++
	switch porcupine.CheckOperationsTimeout(tallyModel, list, linearTime) {
	case porcupine.Illegal:
		slices.SortFunc(list, func(a, b porcupine.Operation) int { return int(a.Call - b.Call) })
		for _, o := range list {
			h.w.log("%s: %d to %d: %s", name, o.Call, o.Return, tallyModel.DescribeOperation(o.Input, o.Output))
		}
		h.w.fail(porcupineSays, "the %d calls of %s are not linearizable", len(list), name)
	case porcupine.Unknown:
		h.w.stats.Undecided++
	}
}
