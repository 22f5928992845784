package quota

// This file replays the logs of machine versions without Limits.Spills, in which a raised quota also raised the capacity.

// UnpackedAfterChoice returns the value of Unpacked for when Chosen is changed. A higher quota adds no memory, so it must
// not end the packing: a restore, or updates that no quota refuses, would unpack the state to several times its size.
// Without Derived, though, the quota is all that is known about the voters' memory.
func (l *Limits) UnpackedAfterChoice(outgrown bool) int64 {
	if l.Derived > 0 && (outgrown || l.Cap > 0) {
		return l.UnpackedCapacity()
	}
	return 0
}

// UnpackedAfterCap returns the value of Unpacked for when a cap begins. That limits only the usage, so small tables could
// otherwise replace other data, and take several times its memory.
func (l *Limits) UnpackedAfterCap(s Sizes) int64 {
	if l.Derived == 0 || l.UnpackedCapacity() == l.Derived {
		return l.Unpacked
	}
	return min(max(s.Unpacked, l.Derived), l.UnpackedCapacity())
}
