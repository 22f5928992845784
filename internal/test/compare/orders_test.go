//go:build linux

package main

import (
	"errors"
	"math"
	"strings"
	"testing"
)

func TestOrderMixHasItsShares(t *testing.T) {
	const n = 20_000
	percent := map[string]float64{}
	for _, tx := range generate(n, newOrderMix(1_000_000).next) {
		percent[tx.method] += 100.0 / n
		if tx.invalid {
			percent["invalid"] += 100.0 / n
		}
	}
	for kind, want := range map[string]float64{"new_order": 45, "payment": 43, "delivery": 4, "order_status": 4, "stock_level": 4, "invalid": 0.45} {
		if math.Abs(percent[kind]-want) > math.Sqrt(want)/4 { // over three standard deviations
			t.Errorf("%s: got %.2f %%, want %v %%", kind, percent[kind], want)
		}
	}
}

func TestCheckResponses(t *testing.T) {
	one := response{values: []byte{0x91, 1}}
	wideOne := response{values: []byte{0x91, 0xcd, 0, 1}}
	two := response{values: []byte{0x91, 2}}
	refused := response{err: errors.New("no such item")}
	write, query, invalid := transaction{}, transaction{query: true}, transaction{invalid: true}
	for name, c := range map[string]struct {
		before, tx   transaction
		ours, theirs response
		want         string
	}{
		"another encoding":      {write, write, one, wideOne, ""},
		"another result":        {write, write, one, two, "differ"},
		"a query among writes":  {write, query, one, two, ""},
		"a query among queries": {query, query, one, two, "differ"},
		"a rollback":            {write, invalid, refused, refused, ""},
		"a missing rollback":    {write, invalid, one, one, "succeeded"},
		"a failure of both":     {write, write, refused, refused, "no such item"},
	} {
		servers := []*luaServer{{responses: []response{one, c.ours}}, {responses: []response{one, c.theirs}}}
		err := checkResponses(servers, []transaction{c.before, c.tx})
		if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}
