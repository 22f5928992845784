// Package rehearsal reruns past calls with different scripts, and reports how their outcomes differ.
//
// Start at Past.Rehearse. Each call runs in place on its original state, unless the scripts migrate the state: the calls
// then run on a migrated copy beside it (beside.go), and the two states are compared at the end (migration.go).
package rehearsal

import (
	"github.com/syncsh/syncsh/internal/history"
	"github.com/syncsh/syncsh/internal/history/space"
	"github.com/syncsh/syncsh/luafsm"
)

// A Past is a history whose calls are rehearsed. It is not safe for concurrent use.
type Past struct {
	*history.Past
	// BeginsPass, if set, is called for each pass of a rehearsal.
	BeginsPass func(Pass)
	// LongMigration, if not nil, is called when the stepwise migration of a rehearsal has taken
	// 1,000 steps, 10,000 and so on. Nothing limits their number.
	LongMigration func(steps int)

	pass   Pass
	frugal bool // no state is light; set by tests
}

// Of returns a Past that rehearses the calls of p.
func Of(p *history.Past) *Past { return &Past{Past: p} }

// A Pass is a part of a rehearsal, for which Past.Progress starts from zero.
type Pass struct {
	Task string // such as "compare calls"
	// Script is the edited script that is being rehearsed alone, if any. It is the Number-th of so many Scripts.
	Script          string
	Number, Scripts int
}

// beginPass starts a pass of a rehearsal that replays the log at most once.
func (p *Past) beginPass(task string) {
	p.pass.Task = task
	p.CountIndexes()
	if p.BeginsPass != nil {
		p.BeginsPass(p.pass)
	}
}

// beginItems starts a pass whose time goes into some items, such as sampled calls. Its replays report no progress.
func (p *Past) beginItems(task string, items int) {
	p.beginPass(task)
	p.CountItems(items)
}

// lightShare is the part of its room that a light state takes at most. A rehearsal holds about five such states.
const lightShare = 16

// isLight reports whether memory is so plentiful that a rehearsal may spend more copies of m to save time.
func (p *Past) isLight(m *luafsm.Machine) bool {
	return !p.frugal && m.Weight() <= space.Options().Room/lightShare
}

// nothing discards a result.
func nothing(int, []byte) {}
