package luafsm

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/scripts"
)

// twinCalls has calls for each built-in object with timers or tokens. name, who and ttl are random,
// and any(t) is a key of t.
var twinCalls = map[string][]string{
	"barrier":     {"arrive(name, who, 3, ttl)", "arrive(name, who, 3, ttl)", "leave(name, who)"},
	"election":    {"stand(name, who, ttl)", "elect(name, who, ttl)", "resign(name, who)"},
	"kv":          {"put(name, who, ttl)", "put_if(who, nil, name, ttl)", "set(name, who)", "incr(who .. name, 1, ttl)", "sweep()"},
	"lease":       {"grant(ttl)", "grant(ttl)", "prolong(any(o.leases))", "revoke(any(o.leases))", "attach(any(o.leases), name, 1)"},
	"ledger":      {"configure({key_ttl = ttl})", "open(who)", "deposit(who, 5, who .. name)", "expire()"},
	"lock":        {"acquire(name, who, ttl)", "prolong(name, who, ttl)", "release(name, who)"},
	"pqueue":      {"put(name, ttl)", "reserve(ttl)", "reserve(ttl)", "ack(any(o.taken))", "extend(any(o.taken), ttl)", "fail(any(o.taken), ttl)"},
	"queue":       {"put(name)", "add(who, {key = name, delay = ttl})", "cancel(name)", "reserve(ttl)", "reserve_once(who, ttl)", "ack(any(o.taken))", "extend(any(o.taken), ttl)", "fail(any(o.taken), ttl)"},
	"ratelimiter": {"define(name, 0.2, 3)", "allow(name, who)", "allow(name, who)", "refill(name, who)", "remove('n1')"},
	"registry":    {"register(name, who, {}, ttl)", "renew(name, who, ttl)", "remove(name, who)"},
	"rwlock":      {"acquire(name, who, 'read', ttl)", "acquire(name, who, 'write', ttl)", "prolong(name, who, ttl)", "release(name, who)"},
	"scheduler":   {"once(name, ttl)", "set(who, '* * * * *')", "remove(who)", "claim(name)"},
	"semaphore":   {"configure(name, 2)", "acquire(name, who, ttl)", "prolong(name, who, ttl)", "release(name, who)"},
	"value":       {"set(name)", "set_version(o.version, who)"},
}

const twinPrelude = `local name, who, ttl = "n" .. random(2), "w" .. random(3), random(9)
local function any(t) return next(t) or 1 end
return o:`

// An object that keeps moving between two clusters behaves like a twin that stayed: it has the same
// results, events, timers and state, except for the timer ids in it. Its neighbours lose no timer.
func TestMovedBuiltinsMatchTheirTwins(t *testing.T) {
	effort.Long(t)
	needsTwin := regexp.MustCompile(`\bafter\(|\bindex\(\)`)
	for _, s := range scripts.All() {
		name := strings.TrimSuffix(s.Name, ".lua")
		if calls := twinCalls[name]; calls != nil {
			t.Run(name, func(t *testing.T) { compareTwins(t, name, s, calls) })
		} else if needsTwin.MatchString(s.Source) {
			t.Errorf("%s has timers or tokens, but no entry in twinCalls", name)
		}
	}
}

func compareTwins(t *testing.T, prototype string, s command.Script, calls []string) {
	const neighbours, movesEvery = 50, 20
	twin, here, there := tenantRig(t), tenantRig(t), tenantRig(t)
	for _, r := range []*rig{twin, here, there} {
		r.mustApply(command.AppendDeploy(nil, 0, 0, scripts.WithCron([]command.Script{s})))
		r.mustApply(command.AppendCreate(nil, 0, 0, "o", prototype))
		r.m.WatchTopic(TopicAll)
	}
	there.mustExec(fmt.Sprintf("for i = 1, %d do shop:arm(i, 1e6) end", neighbours))
	crowded, random := there, rand.New(rand.NewPCG(3, 4))
	succeeded, movedTimers := map[string]bool{}, int64(0)
	for i := range effort.Pick(120, 120, 2000) {
		if i%movesEvery == movesEvery-1 {
			e := here.extract("o")
			here.mustApply(command.AppendDrop(nil, 0, 0, "o"))
			here, there = there, here
			here.loadAll(e)
			twin.skipTo(here.m.Index())
			movedTimers += e.plan.Timers.Pending
		}
		twin.clock += random.Int64N(500)
		here.clock = twin.clock
		call := calls[random.IntN(len(calls))]
		want, ok := twin.twinStep(call)
		if got, _ := here.twinStep(call); got != want {
			t.Fatalf("step %d, %s:\n got %s\nwant %s", i, call, got, want)
		}
		succeeded[call] = succeeded[call] || ok
	}
	for _, call := range calls {
		if !succeeded[call] {
			t.Errorf("%s never succeeded", call)
		}
	}
	if movedTimers == 0 && prototype != "value" {
		t.Error("no timer moved")
	}
	crowded.mustExec(fmt.Sprintf(`for i = 1, %d do assert(shop:disarm(i), "a neighbour lost a timer") end`, neighbours))
}

var storedTimerID = regexp.MustCompile(`timer\W+\d+`)

// twinStep fires timers, makes a call, and describes all that can be seen of the object o.
func (r *rig) twinStep(call string) (seen string, ok bool) {
	tick := command.AppendTick(nil)
	res := r.apply(tick, tick, command.AppendExec(nil, twinPrelude+call, args()))[2]
	seen = show(res) + " " + r.field("o")
	for _, c := range r.m.Changes() {
		seen += fmt.Sprint(" event ", c.Event.Topic, showValues(c.Event.Values))
	}
	for _, id := range r.m.TimerIDs() {
		if set, _ := r.m.Timer(id); set.Object == "o" {
			seen += fmt.Sprint(" due ", set.Due, set.Method, showValues(set.Args))
		}
	}
	return storedTimerID.ReplaceAllString(seen, "timer"), res.Code == command.CodeOK
}
