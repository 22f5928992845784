package luafsm

// DryRun runs a command as Apply would at the next index with the given clock, appends its
// result to dst, and rolls it back. A deploy's result values are the lines of its report.
func (m *Machine) DryRun(cmd []byte, clock int64, dst []byte) []byte {
	return m.dryRun(cmd, clock, dst, func() {})
}

// dryRun is like DryRun, and calls inspect just before the rollback.
func (m *Machine) dryRun(cmd []byte, clock int64, dst []byte, inspect func()) []byte {
	was := m.save()
	m.clock = max(m.clock, clock)
	m.current.dry = true
	m.limits.unlogged = true
	x := m.prog.x
	print := x.print // silence print: the command will run again for real
	m.opts.Print, x.print = nil, nil
	start := len(dst)
	failed := x.Protect(func() { dst = m.command(dst, uint64(m.index)+1, cmd) })
	if failed != nil {
		dst = m.failed(dst[:start], x, failed)
	}
	inspect()
	m.rollBackTo(&was)
	x.print = print
	m.repair()
	m.pack()
	return dst
}

// A savepoint is the whole machine before a command that is only tried.
type savepoint struct {
	machine Machine
	limits  limits
}

// save begins a trial, which rollBackTo must end. No session may have a streak.
func (m *Machine) save() savepoint {
	was := savepoint{*m, *m.limits}
	m.shared = true // force a copy before the roots are modified
	m.store.Begin()
	return was
}

// rollBackTo reverts the state, and every field of the machine and its parts.
func (m *Machine) rollBackTo(was *savepoint) {
	m.store.Rollback()
	was.machine.prog.x.Fold() // fold first, so that restoring m also discards the trial's charges
	*m = was.machine
	*m.limits = was.limits
	m.prog.x.roots = m.roots
}
