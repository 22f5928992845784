package luafsm

import (
	"maps"
	"slices"
)

// A Build is the progress of a deploy that waits for the new indexes, or the converted tables, of an object and its
// instances. The objects of one deploy have the same progress.
type Build struct {
	Object   string
	Converts bool
	Percent  int64 // 100 once the build waits for the deploy to be repeated
}

// Builds returns up to the given number of builds.
func (m *Machine) Builds(most int) (list []Build) {
	for _, s := range m.builds.stages() {
		for _, class := range slices.Sorted(maps.Keys(s.classes)) {
			list = append(list, Build{Object: class, Converts: len(s.classes[class].converted) > 0, Percent: s.percent()})
		}
	}
	return list[:min(len(list), most)]
}
