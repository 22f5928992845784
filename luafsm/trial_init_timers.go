package luafsm

import (
	"slices"

	"github.com/syncsh/syncsh/luafsm/state"
)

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
			return len(lacking) > 0 && f.left > 0 && m.prog.x.mayRead(previewEntriesMax-f.left)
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
				f.effects = append(f.effects, m.prog.class(o).omission(OmittedTimer, o.name+":"+method, f.migrates(o), method))
			}
		}
	}
}
