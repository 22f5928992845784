package rehearsal

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/history/historytest"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
)

// A generatedProject has a chain of objects o0, o1 and so on, each of which calls the one before it.
// Tenants are instances of the last one.
type generatedProject struct {
	objects []generatedObject
	tenants []string
	extras  int // objects that only read o0
}

type generatedObject struct {
	version, comments int
	crashes           string // a method, or ""
	helper            bool   // it has the method help
	needsHelper       bool   // it calls that of the object before it
}

func (o generatedObject) script(i int) command.Script {
	field := func(method string) string {
		if o.crashes == method {
			return "misspelt"
		}
		return "n"
	}
	var b strings.Builder
	fmt.Fprintf(&b, "local O = object(\"o%d\", {version = %d})\n", i, o.version)
	b.WriteString("function O:init() self.n = 0 end\nfunction O:migrate() end\n")
	fmt.Fprintf(&b, "function O.replicated:fire() self.n = self.%s + 1 end\n", field("fire"))
	b.WriteString("function O.replicated:arm() after(0, \"fire\") end\n")
	fmt.Fprintf(&b, "function O.replicated:add() self.n = self.%s + 1\n", field("add"))
	if i > 0 {
		fmt.Fprintf(&b, "o%d:add()\n", i-1)
	}
	if o.needsHelper {
		fmt.Fprintf(&b, "o%d:help()\n", i-1)
	}
	b.WriteString("end\n")
	if o.helper {
		b.WriteString("function O.replicated:help() end\n")
	}
	b.WriteString(strings.Repeat("-- edited\n", o.comments))
	return command.Script{Name: fmt.Sprintf("o%d.lua", i), Source: b.String()}
}

func (g *generatedProject) scripts() (scripts []command.Script) {
	for i, o := range g.objects {
		scripts = append(scripts, o.script(i))
	}
	for i := range g.extras {
		source := fmt.Sprintf("local X = object \"x%d\"\nfunction X.query:n() return o0.n end\n", i)
		scripts = append(scripts, command.Script{Name: fmt.Sprintf("x%d.lua", i), Source: source})
	}
	source := "-- Tenants.\n"
	for _, name := range g.tenants {
		source += fmt.Sprintf("object(%q, \"o%d\")\n", name, len(g.objects)-1)
	}
	return append(scripts, command.Script{Name: "tenants.lua", Source: source})
}

// change makes a correct edit. If that removes a tenant, it returns its name.
func (g *generatedProject) change(random *rand.Rand, mayRemove bool) (removed string) {
	i := random.IntN(len(g.objects))
	switch random.IntN(6) {
	case 0:
		g.objects[i].comments++
	case 1:
		g.objects[i].version++
	case 2:
		g.extras++
	case 3:
		g.tenants = append(g.tenants, fmt.Sprint("t", random.Uint32()))
	case 4: // two scripts that work only together
		i = max(i, 1)
		g.objects[i].needsHelper = true
		g.objects[i-1].helper = true
	case 5:
		if mayRemove && len(g.tenants) > 1 {
			removed = g.tenants[0]
			g.tenants = g.tenants[1:]
		}
	}
	return removed
}

// generateHistory deploys a project repeatedly, with calls in between, and returns its last version.
func generateHistory(w *historytest.Node, random *rand.Rand) *generatedProject {
	g := &generatedProject{objects: slices.Repeat([]generatedObject{{version: 1}}, 2+random.IntN(2)), tenants: []string{"ta", "tb"}}
	w.OnResult = func(_ int, result []byte) { w.Must(decode(result).Err()) }
	w.Commit(command.AppendUpgrade(nil, luafsm.MachineVersion))
	w.Deploy(g.scripts()...)
	for range 1 + random.IntN(4) {
		for range 1 + random.IntN(3) {
			object := fmt.Sprint("o", random.IntN(len(g.objects)))
			if random.IntN(2) == 0 {
				object = g.tenants[random.IntN(len(g.tenants))]
			}
			if random.IntN(3) > 0 {
				w.Commit(historytest.Call(object, "add"))
				continue
			}
			w.Commit(historytest.Call(object, "arm"))
			w.Commit(command.AppendTick(nil))
		}
		g.change(random, false)
		removed := g.change(random, true)
		w.Deploy(g.scripts()...)
		if _, exists := slices.BinarySearch(w.Machine.Publish().Objects(), removed); exists {
			w.Commit(command.AppendDrop(nil, 0, 0, removed))
		}
	}
	return g
}

// failuresOf returns the errors of the calls and timers that fail only with the scripts.
func failuresOf(t *testing.T, p *Past, scripts ...command.Script) (failures []string, err error) {
	last, _ := p.Last()
	r, err := p.Rehearse(t.Context(), scripts, 0, last)
	if err != nil {
		return nil, err
	}
	found := map[string]bool{}
	for _, m := range r.Methods {
		for _, d := range m.Differences {
			if d.Kind == FailsNow {
				found[d.Error] = true
			}
		}
	}
	for _, f := range r.Pending.Failures {
		found[f.Error] = true
	}
	return slices.Sorted(maps.Keys(found)), nil
}

// For generated projects and histories, a directory with only correct edits passes, even if they depend
// on each other. With a crash in one file, it fails whenever that file shows the crash alone.
func TestDirectoryFailsWheneverAFileCrashesAlone(t *testing.T) {
	effort.Long(t)
	seeds, crashes := effort.Seeds(25, 60, 120), 0
	for seed := range effort.EachSeed[uint64](t, seeds, seeds, seeds) {
		random := rand.New(rand.NewPCG(seed, 0))
		fs := persist.NewMemFS()
		g := generateHistory(historytest.NewNode(t, "n1", fs), random)
		p := open(t, "n1", fs)
		for range random.IntN(3) {
			g.change(random, false)
		}
		i := random.IntN(len(g.objects))
		g.objects[i].comments++
		if failures, err := failuresOf(t, p, g.scripts()...); err != nil || len(failures) > 0 {
			t.Errorf("seed %d: correct scripts fail with %q, %v", seed, failures, err)
		}

		g.objects[i].crashes = []string{"add", "fire"}[random.IntN(2)]
		alone, _ := failuresOf(t, p, g.objects[i].script(i)) // it may need the other edits to be deployed at all
		if !strings.Contains(fmt.Sprint(alone), "misspelt") {
			continue
		}
		crashes++
		if together, err := failuresOf(t, p, g.scripts()...); err != nil || len(together) == 0 {
			t.Errorf("seed %d: o%d.lua alone fails with %q, but the directory with %q, %v", seed, i, alone, together, err)
		}
	}
	if crashes < seeds/4 {
		t.Errorf("only %d of %d seeds had a crash", crashes, seeds)
	}
}

// An edit changes what a callee returns. Since the calls, the caller has changed and an object was added,
// so the directory skips them. It must still report the difference that the edited file has alone.
func TestDirectoryReportsOtherResultOfCallee(t *testing.T) {
	stock := func(result string) command.Script {
		return command.Script{Name: "stock.lua", Source: `local S = object "stock" function S.replicated:take() return ` + result + ` end`}
	}
	shop := command.Script{Name: "shop.lua", Source: `local S = object "shop" function S.replicated:sell() return stock:take() end`}
	audit := command.Script{Name: "audit.lua", Source: `local A = object "audit" function A.query:left() return stock.left end`}
	fs := persist.NewMemFS()
	w := historytest.NewNode(t, "n1", fs)
	w.Commit(command.AppendUpgrade(nil, luafsm.MachineVersion))
	w.Deploy(stock("1"), shop)
	w.Commit(historytest.Call("shop", "sell"), historytest.Call("shop", "sell"))
	shop.Source += " -- edited"
	last := w.Deploy(shop, audit)
	r, err := open(t, "n1", fs).Rehearse(t.Context(), []command.Script{stock("2"), shop, audit}, 0, last)
	if err != nil || len(r.Methods) != 1 || r.Methods[0].difference(group{kind: OtherResult}) == nil || r.Calls() != 2 || r.Untried != 0 {
		t.Errorf("got %+v, %v; want two calls with another result, and none skipped", r, err)
	}
}

// A migration loses data. Another script can be deployed only after the calls that show this, which must
// not hide the loss.
func TestDirectoryReportsLossOfOneFile(t *testing.T) {
	fs := persist.NewMemFS()
	w := historytest.NewNode(t, "n1", fs)
	w.Commit(command.AppendUpgrade(nil, luafsm.MachineVersion))
	w.Deploy(usersForm{}.script(1, ""))
	w.Commit(historytest.Call("users", "add", "u1"), historytest.Call("users", "add", "u2"))
	w.Deploy(historytest.BuiltIn(t, "counter"))
	last := w.Commit(historytest.Call("counter", "inc"))
	young := command.Script{Name: "young.lua", Source: `local Y = object "young" function Y:init() self.n = counter:get() end`}
	r, err := open(t, "n1", fs).Rehearse(t.Context(), []command.Script{usersForm{}.script(2, "u.name = nil"), young}, 0, last)
	if err != nil {
		t.Fatal(err)
	}
	if losses := r.Migration.Losses; len(losses) != 1 || !losses[0].Witnessed {
		t.Errorf("got the losses %+v, want one that the replay witnesses", losses)
	}
}
