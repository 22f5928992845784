package luafsm

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// Kinds of methods, those of Description and two more.
const (
	kindReplicated = command.Replicated
	kindQuery      = command.QueryOnly
	kindLocal      = command.Local
	kindInit       = command.MethodKind(100)
	kindMigrate    = command.MethodKind(101)
)

// method of a definition.
type method struct {
	name   string
	kind   command.MethodKind
	fn     *lua.LFunction // nil for a local method: it runs at clients only
	params []string
	doc    string
	script string // in which its function is defined
	line   int

	contract *contract // of a strict object's method; else nil
}

// definition is what a script says of an object.
type definition struct {
	name      string
	prototype string // of object(name, prototype): the object whose methods it has
	version   int
	stepwise  bool // migrate runs in steps
	strict    bool // annotations are enforced
	script    string
	doc       string
	line      int
	methods   map[string]*method
	order     []*method // sorted by name
	init      *method
	migrate   *method
	functions map[*lua.LFunction]bool // of the methods, init and migrate
}

// program is scripts, loaded into a Lua state of its own.
type program struct {
	x         *exec
	defs      map[string]*definition
	names     map[string]bool // of all methods: a quick answer for fields that are none
	libraries map[string]*state.Table
	modules   modules
	broken    bool // the Lua state can't be trusted to be as on other replicas: rebuild it

	loading *Source // the script whose chunk runs
}

// namespace is the value of X.replicated and X.query, and, with kind local, of X
// itself.
type namespace struct {
	def  *definition
	kind command.MethodKind
}

// namespaceMeta is the metatable of namespaces. init fills it, as its functions
// refer to it.
var namespaceMeta = operators()

func init() {
	namespaceMeta.RawSetString("__index", goFunction(namespaceIndex))
	namespaceMeta.RawSetString("__newindex", goFunction(namespaceNewIndex))
	namespaceMeta.RawSetString("__len", goFunction(badLen))
}

// newProgram makes an empty program whose tables come from store.
func newProgram(store *state.Store, lim *limits, print func(object, text string)) *program {
	p := &program{defs: map[string]*definition{}, names: map[string]bool{}, libraries: map[string]*state.Table{}}
	p.x = &exec{prog: p, store: store, roots: &roots{}, limits: lim, print: print}
	p.x.entries = func(n int) error { return p.x.Steps(n + 1) }
	p.x.copies = func(n int) error { p.x.copied += n; return p.x.Steps(n / bytesPerStep) }
	p.x.decoded = func(n int) error { return cmp.Or(p.x.memory(tableBytes+slotBytes*n), p.x.Steps(2*tableSteps+n)) }
	p.x.fresh = func(n int) error { return p.x.Steps(freshSteps + n/freshPerStep) }
	p.newState()
	p.sandbox()
	return p
}

func (p *program) newState() {
	if err := luacode.Incompatible(); err != nil {
		panic(err)
	}
	L := lua.NewState(lua.Options{CallStackSize: callDepthMax, RegistrySize: registersMax, SkipOpenLibs: true})
	L.G.MainThread, L.G.CurrentThread = L, L
	L.Panic = onPanic
	L.SetContext(p.x)
	if p.x.L = L; p.x.limits.has(quirkGopherVM) {
		p.x.interpreter = &gopherVM{exec: p.x}
	} else {
		p.x.interpreter = &vm{exec: p.x, routines: map[*lua.FunctionProto]*routine{}}
	}
}

// renew gives p the Lua state of a new program. What calls may have left is in
// the stacks, which are new; what the chunks have made stays, as no call can
// change it: functions are of no state, and tables are frozen.
func (p *program) renew() {
	old := p.x.L
	p.newState()
	L := p.x.L
	L.G, L.Env = old.G, old.Env
	L.G.MainThread, L.G.CurrentThread = L, L
	p.broken = false
}

// loadLimits are those of chunks: constants, as a chunk runs again on every
// machine that restores, whatever the settings are by then, and must see the same.
func loadLimits(version int) *limits {
	l := defaultLimits()
	l.version = version
	l.scriptBytes = settingMax("script_bytes") // a deploy has held new scripts against the setting
	return &l
}

// load runs the chunks of scripts, in order. The error is a *failure.
func (p *program) load(c *code) (err error) {
	lim := p.x.limits
	p.x.mode, p.x.limits = modeLoad, loadLimits(lim.version)
	defer func() { p.x.limits = lim }()
	p.modules.scripts, p.modules.results, p.modules.required = c.compiled, map[string]lua.LValue{}, map[string][]string{}
	for _, s := range c.compiled {
		if err = p.x.portion(chunkSteps, remedyLoad, func() error { return p.x.run(func() { p.runChunk(s) }) }); err != nil {
			return err
		}
	}
	if p.broken {
		p.renew()
	}
	if m, ok := p.x.interpreter.(*vm); ok {
		clear(m.routines) // chunks don't run again, and the rest was decoded before names was complete
	}
	p.x.mode = 0
	if err := p.finish(); err != nil {
		return err
	}
	return p.readContracts(c)
}

// run is protect with an error as it is shown.
func (x *exec) run(body func()) error {
	if r := x.protect(body); r != nil {
		code, text := x.message(r)
		return &failure{code, text}
	}
	return nil
}

// finish checks the definitions together, and freezes what methods can reach.
func (p *program) finish() error {
	names := slices.Sorted(maps.Keys(p.defs))
	for _, n := range names {
		d := p.defs[n]
		if d.prototype != "" {
			proto := p.defs[d.prototype]
			if proto == nil || proto.prototype != "" {
				return &failure{command.CodeBadArgument, fmt.Sprintf("%s:%d:1: object %q: no script defines methods of %q", d.script, d.line, n, shown(d.prototype))}
			}
		}
		for _, m := range d.methods {
			p.names[m.name] = true
			d.order = append(d.order, m)
		}
		slices.SortFunc(d.order, func(a, b *method) int { return strings.Compare(a.name, b.name) })
	}
	fz := freezer{seen: map[*lua.LFunction]bool{}, sets: map[*lua.FunctionProto]map[int]bool{}, L: p.x.L}
	for _, n := range names {
		d := p.defs[n]
		d.functions = map[*lua.LFunction]bool{}
		for _, m := range append(slices.Clone(d.order), d.init, d.migrate) {
			if m != nil && m.fn != nil {
				d.functions[m.fn] = true
				fz.function(m.fn)
			}
		}
	}
	if fz.err != nil {
		return fz.err
	}
	return nil
}

// definesObjects reports whether a script defines any object.
func (p *program) definesObjects(script string) bool {
	for _, d := range p.defs {
		if d.script == script {
			return true
		}
	}
	return false
}

// isMethod says whether f is a method of some object.
func (p *program) isMethod(f *lua.LFunction) bool {
	for _, d := range p.defs {
		if d.functions[f] {
			return true
		}
	}
	return false
}

// class is the definition whose methods the object has; nil if no script
// defines it any more.
func (p *program) class(o *object) *definition {
	d := p.defs[o.class]
	if d != nil && d.prototype != "" {
		d = p.defs[d.prototype]
	}
	return d
}

// target reads whose method a call or query names, and the method.
func (p *program) target(d *codec.Decoder, what string) (*object, *method, *failure) {
	name, err := d.Bytes()
	if err != nil {
		return nil, nil, &failure{command.CodeBadArgument, "unreadable " + what + ": " + err.Error()}
	}
	o := p.x.roots.named(string(name))
	if o == nil {
		return nil, nil, &failure{command.CodeNotFound, fmt.Sprintf("no object %q", clip(name))}
	}
	if o.migrating {
		return nil, nil, o.unavailable()
	}
	if name, err = d.Bytes(); err != nil {
		return nil, nil, &failure{command.CodeBadArgument, "unreadable " + what + ": " + err.Error()}
	}
	def := p.class(o)
	if def == nil {
		return nil, nil, &failure{command.CodeNotFound, "no script defines the methods of " + o.name + " any more"}
	}
	mt := def.methods[string(name)]
	if mt == nil {
		return nil, nil, &failure{command.CodeNotFound, fmt.Sprintf("%s has no method %q", o.name, clip(name))}
	}
	return o, mt, nil
}

// freezer makes what methods share between calls unchangeable: the tables that
// they reach, and it refuses functions that keep changing variables, and
// iterators, which keep their place.
type freezer struct {
	L    *lua.LState
	at   *lua.FunctionProto // the function of the script whose variables are looked at
	seen map[*lua.LFunction]bool
	done map[*state.Table]bool
	sets map[*lua.FunctionProto]map[int]bool // what assigned has found
	err  error
}

func (z *freezer) function(f *lua.LFunction) {
	if f.IsG {
		if f.Env == iteratorEnv && z.err == nil {
			z.err = &failure{command.CodeBadArgument, fmt.Sprintf("%s:%d:1: the function uses an iterator that gmatch made when the script was loaded, and that would go on from call to call; call gmatch in the method",
				z.at.SourceName, z.at.LineDefined)}
		}
		return
	}
	if z.seen[f] {
		return
	}
	z.seen[f] = true
	outer := z.at
	z.at = f.Proto
	defer func() { z.at = outer }()
	if changed := z.assigned(f.Proto); len(changed) > 0 && z.err == nil {
		name := "?"
		// The first, whatever the map's order: the text is a result like others.
		if i := slices.Min(slices.Collect(maps.Keys(changed))); i < len(f.Proto.DbgUpvalues) {
			name = f.Proto.DbgUpvalues[i]
		}
		z.err = &failure{command.CodeBadArgument, fmt.Sprintf("%s:%d:1: the function changes %s, a variable that would live on between calls; keep data in self",
			f.Proto.SourceName, f.Proto.LineDefined, name)}
	}
	for i := range f.Upvalues {
		_, v := z.L.GetUpvalue(f, i+1)
		z.value(v)
	}
}

func (z *freezer) value(v lua.LValue) {
	if f, ok := v.(*lua.LFunction); ok {
		z.function(f)
		return
	}
	t, ok := state.TableOf(v)
	if !ok || z.done[t] {
		return
	}
	if z.done == nil {
		z.done = map[*state.Table]bool{}
	}
	z.done[t] = true
	t.Freeze()
	if m := t.Metatable(); m != nil {
		z.value(m.UserData())
	}
	t.Each(nil, func(k, v lua.LValue) bool {
		z.value(k)
		z.value(v)
		return true
	})
}

// assigned is the upvalues, by number, that a function or one within it assigns
// to. The code is gone through once, however many functions are made of it.
func (z *freezer) assigned(p *lua.FunctionProto) map[int]bool {
	if out, ok := z.sets[p]; ok {
		return out
	}
	out := map[int]bool{}
	z.sets[p] = out
	for pc := 0; pc < len(p.Code); pc++ {
		inst := luacode.Instruction(p.Code[pc])
		switch inst.Op() {
		case lua.OP_SETUPVAL:
			out[inst.B()] = true
		case lua.OP_CLOSURE:
			child := p.FunctionPrototypes[inst.Bx()]
			inner := z.assigned(child)
			for i := range len(child.DbgUpvalues) { // one pseudo instruction each says what is captured
				pc++
				inst := luacode.Instruction(p.Code[pc])
				if inst.Op() == lua.OP_GETUPVAL && inner[i] {
					out[inst.B()] = true
				}
			}
		}
	}
	return out
}
