package luafsm

import (
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	lua "github.com/yuin/gopher-lua"
)

// Outcome is what came of a command.
type Outcome struct {
	Result []byte // encoded; valid during the call that gets it
	Steps  uint64
	State  Digest
}

// Rehearsed gets each call and tick of a timer that is applied, and what came of it;
// tried is what came of it with other code on the same state, nil if there is none.
type Rehearsed func(index uint64, cmd []byte, tried *Outcome, was Outcome)

// rehearsal is what a machine does beside applying.
type rehearsal struct {
	each    Rehearsed
	scripts []command.Script

	base *code // that prog was made for
	next *code // base and the scripts
	prog *program

	index   uint64
	cmd     []byte // nil: the command is none that is told
	tried   Outcome
	charged Charges // before the command
}

// Observe has each told what comes of all calls from now on.
func (m *Machine) Observe(each Rehearsed) { m.rehearsal = &rehearsal{each: each} }

// Rehearse is Observe, and each call is first tried with other scripts deployed, and
// undone: the states never part, so each difference is one of the code. Calls are not
// tried while the scripts don't fit the state: see Fits. The error is that of the
// compiler.
func (m *Machine) Rehearse(scripts []command.Script, each Rehearsed) error {
	_, err := recompile(scripts, MachineVersion, nil)
	if err == nil {
		m.rehearsal = &rehearsal{each: each, scripts: scripts}
		m.rehearsal.load(m)
	}
	return err
}

// Fits says whether the scripts of Rehearse can run on the state as it is: they make no
// object, and change the version of none, which would run its migrate.
func (m *Machine) Fits() bool { return m.rehearsal != nil && m.rehearsal.prog != nil }

// Modules returns the deployed modules that scripts require, directly or through others, except
// for those among the scripts.
func (m *Machine) Modules(scripts []command.Script) (modules []command.Script) {
	required := map[string]bool{}
	for _, s := range scripts {
		m.prog.modules.addRequired(required, s.Name)
	}
	for _, s := range scripts {
		delete(required, s.Name)
	}
	for _, s := range m.code.scripts {
		if required[s.Name] && !m.prog.definesObjects(s.Name) {
			modules = append(modules, s)
		}
	}
	return modules
}

// FinishMigrations runs stepwise migrations to their end outside of the log, on a machine that
// rehearses scripts. It returns the error of stop, which is called before each step, or that of
// a halted migration of one of the scripts.
func (m *Machine) FinishMigrations(scripts []command.Script, stop func() error) error {
	const stepMs = 20 // a leader's tick: steps may wait for the clock
	defer func(clock int64) { m.clock = clock }(m.clock)
	for running := m.store.Section(sectionMigrating); running.Count(nil) > 0; m.repair() {
		if err := stop(); err != nil {
			return err
		}
		m.clock, m.current.seed = m.clock+stepMs, m.current.seed+1
		m.migrateStep(m.nextMigration())
	}
	var err error
	halted := m.store.Section(sectionHalted)
	halted.Each(nil, func(name, _ lua.LValue) bool {
		if o := m.roots.named(name.String()); o != nil {
			d := m.prog.class(o)
			if g, _ := readMigration(halted, nil, o.name); d != nil && slices.ContainsFunc(scripts, func(s command.Script) bool { return s.Name == d.script }) {
				err = &command.Error{Code: command.CodeScript, Message: fmt.Sprintf("%s; the migration of %s would halt at step %d", g.err, o.name, g.steps+1)}
			}
		}
		return err == nil
	})
	return err
}

// load makes the program of the scripts beside those in force, if it fits.
func (r *rehearsal) load(m *Machine) {
	r.base, r.prog = m.code, nil
	own, err := recompile(r.scripts, m.limits.version, m.opts.Memo)
	if err != nil {
		return
	}
	next, err := m.code.with(r.scripts, own.compiled)
	if err != nil {
		return
	}
	p, err := reload(m.store, m.limits, nil, next)
	if err != nil {
		return
	}
	for name := range p.defs {
		if m.roots.named(name) == nil {
			return
		}
	}
	for _, o := range m.roots.all() {
		if d := p.class(o); d != nil && d.version != o.version {
			return
		}
	}
	p.x.fold() // loading is nobody's charge
	r.next, r.prog = next, p
}

// rehearse runs a command that is about to be applied with the other code.
func (m *Machine) rehearse(index uint64, cmd []byte) {
	r := m.rehearsal
	if r == nil {
		return
	}
	r.cmd = nil
	if c, _ := command.Decode(cmd); c.Kind != command.Call && c.Kind != command.Tick {
		return
	}
	r.index, r.cmd = index, cmd
	if r.scripts != nil && r.base != m.code {
		r.load(m)
	}
	if r.prog != nil {
		r.try(m)
	}
	m.prog.x.fold()
	r.charged = m.charged
}

// try runs the command and undoes it, as DryRun does.
func (r *rehearsal) try(m *Machine) {
	prog, in, rts, shared, charged := m.prog, m.code, m.roots, m.shared, m.charged
	m.prog, m.code, m.shared = r.prog, r.next, true
	x := r.prog.x
	x.roots = m.roots
	m.store.Begin()
	r.tried.Result = r.tried.Result[:0]
	failed := x.protect(func() { r.tried.Result = m.command(r.tried.Result, r.index, r.cmd) })
	if failed != nil {
		r.tried.Result = m.failed(r.tried.Result[:0], x, failed)
	}
	x.fold()
	r.tried.Steps, r.tried.State = m.charged.Steps-charged.Steps, m.store.Digest()
	m.store.Rollback()
	m.current.in.t = nil
	m.prog, m.code, m.roots, m.shared, m.charged = prog, in, rts, shared, charged
	if r.prog.broken {
		r.prog.renew()
	}
}

// happened tells what came of the command that was applied.
func (m *Machine) happened(result []byte) {
	r := m.rehearsal
	if r == nil || r.cmd == nil {
		return
	}
	m.prog.x.fold()
	was := Outcome{Result: result, Steps: m.charged.Steps - r.charged.Steps, State: m.store.Digest()}
	tried := &r.tried
	if r.prog == nil {
		tried = nil
	}
	r.each(r.index, r.cmd, tried, was)
	r.cmd = nil
}
