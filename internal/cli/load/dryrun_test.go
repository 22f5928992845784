package load

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/history"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
	"github.com/syncsh/syncsh/internal/wire"
)

func (s *site) deploy(name, source string) (index uint64) {
	s.t.Helper()
	_, index, err := s.admin.Deploy(s.t.Context(), []command.Script{{Name: name, Source: source}})
	if err != nil {
		s.t.Fatal(err)
	}
	return index
}

// define deploys a prototype whose migrate runs the given code, but only for objects with rows.
func (s *site) define(name, options, migrate string) {
	source := fmt.Sprintf(`local O = object(%q, {%s})
function O:migrate(from, cursor) if self.rows then %s end end`, name, options, migrate)
	s.deploy(name+".lua", source)
}

// addShop creates acme, a shop of about 10 kB, and till, a register.
func (s *site) addShop() (index uint64) {
	s.define("shop", "", "")
	s.define("register", "", "")
	s.propose(command.AppendCreate(nil, 0, 0, "acme", "shop"))
	s.propose(command.AppendCreate(nil, 0, 0, "till", "register"))
	return s.propose(command.AppendExec(nil, `acme.rows = {("x"):rep(10000)} till.rows = {}`, nil))
}

func (s *site) take(index uint64, patterns ...string) (*Load, error) {
	logs := must(history.Open(s.Configs[s.Leader()].Data, nil))
	return Take(must(logs.At(s.t.Context(), index)), patterns)
}

func (s *site) set(setting string, value int64) {
	s.t.Helper()
	if err := s.admin.SetSetting(s.t.Context(), setting, float64(value)); err != nil {
		s.t.Fatal(err)
	}
}

// followAdvice sets the quota that an error names.
func (s *site) followAdvice(err error) {
	s.t.Helper()
	advice := regexp.MustCompile(`'syncsh settings state_bytes (\d+)'`).FindStringSubmatch(fmt.Sprint(err))
	if advice == nil || client.CodeOf(err) != client.CodeBudget || strings.Contains(err.Error(), "drop") {
		s.t.Fatalf("got %v, want only the advice to set a quota", err)
	}
	s.set("state_bytes", must(strconv.ParseInt(advice[1], 10, 64)))
}

func TestPrototypeSelectsItsInstances(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newSite(t, 1)
		s.addShop()
		s.propose(command.AppendCreate(nil, 0, 0, "shop_visits", "counter"))
		s.propose(command.AppendCreate(nil, 0, 0, "like_acme", "acme"))
		index := s.deploy("more.lua", `object("declared", "shop")`)
		got := must(s.take(index, "@shop", "acme", "till")).Plan.Names()
		if want := []string{"acme", "declared", "like_acme", "shop", "till"}; !slices.Equal(got, want) {
			t.Errorf("selected %v, want %v", got, want)
		}
		for _, pattern := range []string{"@acme", "@nothing", "@"} {
			if _, err := s.take(index, "acme", pattern); client.CodeOf(err) != client.CodeNotFound {
				t.Errorf("%s: got %v, want not_found", pattern, err)
			}
		}
	})
}

// A dry run fails exactly if the load then fails or halts, unless it reports a part as untried.
func TestDryRunAgreesWithLoad(t *testing.T) {
	effort.Integration(t)
	const stepwise = "stepwise = true"
	const usesCounter = "shop:migrate, because it uses counter"
	cases := []struct {
		name           string
		options        string
		shop, register string // their migrate
		fails, untried string
	}{
		{name: "correct", shop: "assert(now() > 0 and index() > 1e6) self.n = #till.rows"},
		{name: "error", shop: "self.n = self.prize * 100", fails: "shop.lua:2"},
		{name: "the cluster's budget", shop: "for i = 1, 300000 do end", fails: "instruction limit"},
		{name: "other object", shop: "assert(counter.value == 7)", untried: usesCounter},
		{name: "other object in pcall", shop: "assert(pcall(function() return counter.value end))", untried: usesCounter},
		{name: "error after an untried object", shop: "counter:get()", register: "error('boom')", fails: "boom", untried: usesCounter},
		{name: "through an untried object", shop: "assert(till.n == 7)", register: "self.n = counter.value",
			untried: "register:migrate, because it uses counter; shop:migrate, because it uses till"},
		{name: "steps", options: stepwise, shop: "assert(till.done)", register: "self.done = cursor return not cursor"},
		{name: "a late step fails", options: stepwise, shop: "assert(cursor ~= 3, 'boom') return (cursor or 0) + 1", fails: "boom"},
		{name: "a step uses another object", options: stepwise, shop: "if not cursor then return 1 end counter:get()", untried: usesCounter},
		{name: "steps wait for each other", options: stepwise, shop: "self.n = till.n", register: "self.n = acme.n", fails: "wait for each other"},
		{name: "growth that fits", shop: "self.more = ('x'):rep(50000)"},
		{name: "growth beyond the room", shop: "self.more = ('x'):rep(150000)", fails: "state quota exceeded"},
		{name: "growth beyond the quota", shop: "self.more = ('x'):rep(250000)", fails: "state quota exceeded"},
	}
	memnet.Test(t, func(t *testing.T) {
		s, ctx := newSite(t, 1), t.Context()
		l := must(s.take(s.addShop(), "acme", "till"))
		s.propose(command.AppendExec(nil, "counter:inc(7) counter.filler = ('x'):rep(100000)", nil))
		s.set("state_bytes", 200_000)
		s.set("deploy_instructions", 200_000)
		for _, k := range cases {
			if _, err := s.admin.Get(ctx, "till"); client.CodeOf(err) != client.CodeNotFound {
				s.propose(command.AppendDropAll(nil, l.Plan.Names()))
			}
			// A script may name only objects that exist when it is deployed.
			s.propose(command.AppendCreate(nil, 0, 0, "acme", "shop"))
			s.propose(command.AppendCreate(nil, 0, 0, "till", "register"))
			s.define("shop", "version = 2, "+k.options, k.shop)
			s.define("register", "version = 2, "+k.options, k.register)
			s.propose(command.AppendDropAll(nil, l.Plan.Names()))
			expect := func(what string, err error) {
				if (err != nil) != (k.fails != "") || !strings.Contains(fmt.Sprint(err), k.fails) {
					t.Errorf("%s: %s ended with %v, want %q", k.name, what, err, k.fails)
				}
			}
			out, predicted := l.DryRun(ctx, s.admin, "")
			expect("the dry run", predicted)
			if got := strings.Join(out.Untried, "; "); got != k.untried {
				t.Errorf("%s: untried %q, want %q", k.name, got, k.untried)
			}
			_, err := l.Run(ctx, s.admin)
			time.Sleep(time.Second)
			if left := must(s.admin.Migrations(ctx)).Migrations; len(left) > 0 {
				err = &client.Error{Code: client.CodeScript, Message: left[0].Error}
			}
			expect("the load", err)
			if client.CodeOf(predicted) != client.CodeOf(err) {
				t.Errorf("%s: the dry run's code is %v, and the load's %v", k.name, client.CodeOf(predicted), client.CodeOf(err))
			}
		}
	})
}

func TestDryRunEndsAnEndlessMigration(t *testing.T) {
	effort.Integration(t)
	memnet.Test(t, func(t *testing.T) {
		s := newSite(t, 1)
		l := must(s.take(s.addShop(), "acme"))
		s.propose(command.AppendDropAll(nil, l.Plan.Names()))
		s.define("shop", "version = 2, stepwise = true", "return true")
		got := must(l.DryRun(t.Context(), s.admin, "")).Untried
		if want := []string{"shop:migrate, because it takes more than 100000 steps"}; !slices.Equal(got, want) {
			t.Errorf("untried %q, want %q", got, want)
		}
	})
}

// Both copies of an object don't fit, or the state exceeds the quota already. The advised quota is enough.
func TestRefusalNamesTheQuota(t *testing.T) {
	effort.Integration(t)
	memnet.Test(t, func(t *testing.T) {
		s, ctx := newSite(t, 1), t.Context()
		l := must(s.take(s.propose(command.AppendExec(nil, "counter.filler = ('x'):rep(1500000)", nil)), "counter"))
		l.Plan.Replace = true
		for _, quota := range []int64{2_000_000, 1000} {
			s.set("state_bytes", quota)
			_, predicted := l.DryRun(ctx, s.admin, "")
			_, err := l.Run(ctx, s.admin)
			if fmt.Sprint(predicted) != fmt.Sprint(err) {
				t.Errorf("the dry run ended with %v, and the load with %v", predicted, err)
			}
			s.followAdvice(err)
			must(l.Run(ctx, s.admin))
		}
	})
}

// The object fits until migrate grows it. The quotas that the dry run and the load advise are enough.
func TestGrowthNamesTheQuota(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, ctx := newSite(t, 1), t.Context()
		l := must(s.take(s.addShop(), "acme"))
		s.propose(command.AppendDropAll(nil, l.Plan.Names()))
		s.propose(command.AppendExec(nil, "counter.filler = ('x'):rep(900000)", nil))
		s.define("shop", "version = 2", "self.more = ('x'):rep(1500000)")
		for _, attempt := range []func() (Outcome, error){
			func() (Outcome, error) { return l.DryRun(ctx, s.admin, "") },
			func() (Outcome, error) { return l.Run(ctx, s.admin) },
		} {
			s.set("state_bytes", 1_000_000)
			_, err := attempt()
			s.followAdvice(err)
			must(l.Run(ctx, s.admin))
			s.propose(command.AppendDropAll(nil, l.Plan.Names()))
		}
	})
}

// The room of a replaced object counts for the one that migrate grows.
func TestGrowthOfReplacedObjects(t *testing.T) {
	l := Load{Plan: command.LoadPlan{Objects: []command.LoadObject{{Name: "acme"}}}}
	existing := command.Description{Objects: []command.Object{{Name: "acme"}, {Name: "globex"}}}
	usage := &wire.Usage{Quota: 1000, Bytes: 700, Objects: []wire.ObjectUsage{{Name: "globex", Bytes: 400}, {Name: "acme", Bytes: 200}}}
	for _, k := range []struct {
		bytes   int64
		untried int
		fails   bool
	}{{500, 0, false}, {501, 1, false}, {600, 1, false}, {601, 0, true}} {
		if untried, err := l.checkGrowth(usage, existing, k.bytes); len(untried) != k.untried || (err != nil) != k.fails {
			t.Errorf("got %q and %v, want %+v", untried, err, k)
		}
	}
}
