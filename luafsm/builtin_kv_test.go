package luafsm

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// kvSizes is a Lua expression for everything that a key with a ttl occupies.
const kvSizes = `kv.count, table.size(kv.data), table.size(kv.expires), table.size(kv.due)`

// Random calls give the results of a map with deadlines, whether or not the timer has fired in between.
func TestKVModel(t *testing.T) {
	type entry struct {
		value   any
		expires int64 // 0 without a ttl
	}
	keys := []any{"", "1", "true", "a\x00b", 1, 2, 0.1, 1e15 + 1, 1e15 + 2, true, false}
	values := []any{nil, false, 1, 2}
	random := rand.New(rand.NewPCG(1, 2))
	r := libraryRig(t, "kv", "", kvSizes)
	model := map[any]entry{}
	text := func(value any) string {
		if value == nil {
			return "nil"
		}
		return fmt.Sprint(value)
	}
	for i := 0; i < 3000 && !t.Failed(); i++ {
		r.clock += 125 * random.Int64N(2)
		if random.IntN(20) == 0 {
			r.tick()
		}
		key := keys[random.IntN(len(keys))]
		expected, value := values[random.IntN(len(values))], values[random.IntN(len(values))]
		ttl := float64(1+random.IntN(12)) / 8
		withTTL := entry{value, r.clock + int64(1000*ttl)}
		if e := model[key]; e.value == nil || (e.expires != 0 && e.expires <= r.clock) {
			delete(model, key)
		}
		before := model[key]
		matches := before.value == expected
		expect := func(want, method string, values ...any) {
			r.expect(fmt.Sprint("call ", i, ", ", method, values), show(r.call("kv", method, values...)), want)
		}
		switch random.IntN(9) {
		case 0:
			model[key] = entry{value: value}
			expect(text(before.value), "set", key, value)
		case 1:
			delete(model, key)
			expect(text(before.value), "pop", key)
		case 2:
			model[key] = withTTL
			expect(text(before.value), "put", key, value, ttl)
		case 3:
			if matches {
				model[key] = withTTL
			}
			expect(text(matches), "put_if", key, expected, value, ttl)
		case 4:
			if matches {
				model[key] = entry{value, before.expires}
			}
			expect(text(matches)+" "+text(model[key].value), "swap", key, expected, value)
		case 5:
			if before.value != nil {
				model[key] = entry{before.value, withTTL.expires}
			}
			expect(text(before.value != nil), "expire", key, ttl)
		case 6:
			model[key] = entry{value: before.value}
			expect(text(before.value != nil), "persist", key)
		case 7:
			var seconds any
			if before.expires != 0 {
				seconds = float64(before.expires-r.clock) / 1000
			}
			r.expect(fmt.Sprint("call ", i, ", ttl of ", key), r.exec("return kv:ttl(...)", key), text(seconds)+" "+text(before.value != nil))
		case 8:
			switch number := before.value.(type) {
			case int:
				model[key] = entry{number - 1, before.expires}
				expect(text(number-1), "incr", key, -1, ttl)
			case bool:
				expect("script: kv:incr(key, by, ttl): the key's value must be a number, not boolean", "incr", key)
			default:
				if random.IntN(2) == 0 {
					model[key] = entry{value: 1}
					expect("1", "incr", key)
				} else {
					model[key] = entry{2, withTTL.expires}
					expect("2", "incr", key, 2, ttl)
				}
			}
		}
	}
	permanent := 0
	for _, e := range model {
		if e.value != nil && e.expires == 0 {
			permanent++
		}
	}
	r.runFor(2000)
	r.expect("the sizes at the end", r.read(), fmt.Sprint(permanent, permanent, 0, 0))
}

func TestKVRemovesExpiredKeys(t *testing.T) {
	effort.Long(t)
	for name, obstacle := range map[string]func(r *rig){
		"with few instructions": func(r *rig) {
			r.mustExec(`for i = 1, 100 do kv:put(("k"):rep(8000) .. i, i, 60) end
local large = {}
for i = 1, 2000 do large[i] = {i} end
for i = 1, 20 do kv:put(i, large, 60) end`)
			r.set("instructions", 10_000)
		},
		"at a full quota, where renewals work": func(r *rig) {
			r.fillQuota()
			r.mustExec(`kv:put("k1", 2, 90) assert(kv:put_if("k2", 2, 2, 10)) kv:incr("k3", 1, 10) assert(kv:expire("k4", 80))`)
		},
		"after a failure, even at a full quota": func(r *rig) {
			r.set("instructions", 1000)
			r.runFor(70_000)
			r.expect("the sizes after the failure", r.read(), "500 500 500 500")
			r.set("instructions", 1_000_000)
			r.fillQuota()
			r.mustExec(`kv:put("later", 1, 10)`)
		},
		"after a load": func(r *rig) {
			backup := r.extract("kv")
			r.runFor(70_000)
			r.loadAll(backup)
			r.expect("the sizes after the load", r.read(), "500 500 500 500")
			r.resolveAll(command.RetryTimers) // the load has held the object
		},
		"after writes that bypass the methods": func(r *rig) {
			r.mustExec(`kv.data.k1 = "edited" kv.data.k2 = nil kv.count = kv.count - 1`)
		},
		"after a rollback to a version without ttls": func(r *rig) {
			r.mustDeploy("kv.lua", `local KV = object "kv" function KV.replicated:set(key, value) self.data[key] = value end`)
			r.mustExec(`kv:set("k1", "edited")`)
			r.runFor(70_000)
			r.mustDeploy("kv.lua", script(r.t, "kv.lua"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := libraryRig(t, "kv", `for i = 1, 500 do kv:put("k" .. i, i, 60) end`, kvSizes)
			obstacle(r)
			r.runFor(100_000)
			r.expect("the sizes", r.read(), "0 0 0 0")
			if counts := r.m.timers.counts(); counts.Pending+counts.Failed > 0 {
				t.Errorf("timers are left: %+v", counts)
			}
		})
	}
}

// The reference gives the size of a ttl.
func TestKVSizeOfATTL(t *testing.T) {
	r := libraryRig(t, "kv", `for i = 1, 50 do kv:put("k" .. i, 1, 60) end`, "nil") // small tables count less
	key := strings.Repeat("k", 40)
	r.call("kv", "set", key, 1)
	without := r.m.Size()
	r.call("kv", "put", key, 1, 600)
	claim := fmt.Sprintf("for a key of 40 bytes, a ttl adds %d bytes", r.m.Size()-without)
	if !strings.Contains(script(t, "kv.lua"), claim) {
		t.Errorf("kv.lua does not say %q", claim)
	}
}

// The reference's loop deletes a prefix of several pages, and no other key. The values are too large
// to copy a page of them in one call.
func TestKVDeletesAPrefix(t *testing.T) {
	reference := strings.ReplaceAll(script(t, "kv.lua"), "\n--- ", " ")
	loop := regexp.MustCompile("To delete a prefix, run `([^`]*)`").FindStringSubmatch(reference)
	if loop == nil {
		t.Fatal("kv.lua does not say how to delete a prefix")
	}
	r := libraryRig(t, "kv", `kv:set("app", 1) kv:set("apple", 1)`, kvSizes)
	for first := 0; first < 1500; first += 100 {
		r.mustExec(fmt.Sprintf(`local document = {}
for i = 1, 30 do document[i] = {id = i} end
for i = %d, %d do kv:put("app/" .. i, document, 60) end`, first, first+99))
	}
	r.set("instructions", 300_000)
	for _, want := range []struct{ printed, sizes string }{{"1000", "502 502 500 500"}, {"500", "2 2 0 0"}, {"0", "2 2 0 0"}} {
		r.expect("the result of a run", r.mustExec(loop[1]), want.printed)
		r.expect("the sizes after it", r.read(), want.sizes)
	}
}

// A live range whose values hold more than 4,096 tables runs again after a write to another key.
func TestLiveKVRangeOfManyTables(t *testing.T) {
	skipCountOfRunsIfPacked(t)
	r := libraryRig(t, "kv", `for i = 1, 2100 do kv:set("app/" .. i, {name = "ann", tags = {i}}) end`, "nil")
	for limit, want := range map[int]int{2000: 0, 2100: 1} {
		l := NewLive(NewQuerier())
		subscribe(l, "", "kv", "range", args("app/", limit))
		r.catchUp(l)
		r.call("kv", "incr", "other")
		if runs := r.catchUp(l); runs != want {
			t.Errorf("a page of %d tables ran %d times, expected %d", 2*limit, runs, want)
		}
	}
}
