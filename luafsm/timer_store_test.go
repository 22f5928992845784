package luafsm

import "testing"

// A timer that an undo's replay copies from another machine is in every index that the original is in.
func TestCopiedTimersKeepTheirIndexes(t *testing.T) {
	r := newRig(t)
	r.mustDeploy("g.lua", growScript)
	r.call("g", "fill", 5000)
	r.call("g", "arm", "broken")
	r.fireAll()
	r.call("g", "arm", "job")
	r.fillQuota()
	r.fireAll()

	original := NewTracer(r.m)
	copied := NewTracer(restored(t, r.m))
	for _, id := range original.TimerIDs() {
		copied.CopyTimer(id, original)
	}
	for _, name := range []string{sectionParked, sectionFailed, sectionTimerOwners, sectionTimerWaits} {
		want := r.m.store.Section(name)
		if want.Count(nil) == 0 {
			t.Errorf("the test leaves the section %s empty", name)
		}
		if copied.m.store.Section(name).Digest() != want.Digest() {
			t.Errorf("the section %s differs", name)
		}
	}
}
