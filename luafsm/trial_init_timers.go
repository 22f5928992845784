package luafsm

import (
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/luafsm/state"
)

// A timerGap is a method for which init sets a timer, whereas an existing object has none.
type timerGap struct {
	definition, method string
	object             string // the first that lacks it
	migrated           bool   // see gap
}

func (g timerGap) text() string {
	advice := "raise the version, and set it in migrate"
	if g.migrated {
		advice = "set it in migrate"
	}
	return fmt.Sprintf("init sets a timer for %s:%s, but the existing object has none; %s", g.object, g.method, advice)
}

// timersSince returns the sorted methods of an object's pending timers whose ids are above the given one.
func (m *Machine) timersSince(id int64, object string) (methods []string) {
	for id++; id <= m.timers.newest(); id++ {
		if t, pending := m.timers.pending(id); pending && t.Object == object {
			methods = append(methods, t.Method)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(methods)))
}

// findTimerGaps adds one gap for each definition and method.
func (m *Machine) findTimerGaps(f *gapFinder, objects []*object, newInit InitFields) {
	lacking := map[timerCall]bool{}
	for _, o := range objects {
		for _, method := range newInit[o.class].timers {
			lacking[timerCall{o.name, method}] = true
		}
	}
	for _, section := range []string{sectionTimers, sectionParked, sectionFailed} {
		eachTimer(m.store.Section(section), nil, func(_ int64, t *state.Table) bool {
			if o := m.roots.ownerOf(t); o != nil {
				delete(lacking, timerCall{o.name, textOf(t, nil, "method")})
			}
			f.left--
			return len(lacking) > 0 && f.left > 0
		})
	}
	if f.left <= 0 { // the others may be among the rest
		return
	}
	reported := map[timerCall]bool{}
	for _, o := range objects {
		for _, method := range newInit[o.class].timers {
			if kind := (timerCall{m.prog.class(o).name, method}); lacking[timerCall{o.name, method}] && !reported[kind] {
				reported[kind] = true
				f.timers = append(f.timers, timerGap{o.class, method, o.name, f.migrates(o)})
			}
		}
	}
}
