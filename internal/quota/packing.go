package quota

// RoomUnit is what RoomNeeded is rounded down to, so that it seldom changes.
const RoomUnit = 1 << 20

// Sizes describe a state for packing.
type Sizes struct {
	Unpacked int64
	Saving   int64 // the part of Unpacked that packing saves
}

// withMargin returns the unpacked size up to which a state is left as it is. That covers whatever Admit allows beyond
// a default quota, so a state that was admitted by its unpacked size is never outgrown.
func withMargin(limit int64) int64 { return limit + limit/marginDivisor + Overdraft }

// needPacking reports whether the state exceeds a limit unpacked, and packing would make a difference.
func (s Sizes) needPacking(limit int64) bool {
	return s.Unpacked > withMargin(limit) && s.Saving > limit/marginDivisor
}

// UnpackedCapacity returns the unpacked capacity, or 0 if it is unknown.
func (l *Limits) UnpackedCapacity() int64 {
	if l.Unpacked == 0 {
		return l.Capacity()
	}
	return min(l.Capacity(), max(l.Derived, l.Unpacked))
}

// PackingThreshold returns the unpacked size up to which neither Outgrown nor ExceedsLowQuota can hold.
func (l *Limits) PackingThreshold() int64 {
	if l.IsLow() {
		return withMargin(l.Chosen)
	}
	if capacity := l.UnpackedCapacity(); capacity > 0 {
		return withMargin(capacity)
	}
	return Max
}

// Outgrown reports whether a state needs packing to fit the voters' memory.
func (l *Limits) Outgrown(s Sizes) bool {
	capacity := l.UnpackedCapacity()
	return capacity > 0 && s.needPacking(capacity)
}

// ExceedsLowQuota reports whether a state needs packing to fit a low quota.
func (l *Limits) ExceedsLowQuota(s Sizes) bool { return l.IsLow() && s.needPacking(l.Chosen) }

// IsLow reports whether the quota was chosen below Derived. That is how an operator limits the memory of the data.
func (l *Limits) IsLow() bool { return 0 < l.Chosen && l.Chosen < l.Derived }

// RoomNeeded returns the least room in which a process can keep objects of the given unpacked size as they are.
func (l *Limits) RoomNeeded(unpacked int64) int64 {
	room := unpacked - unpacked/(marginDivisor+1)
	if capacity := l.UnpackedCapacity(); 0 < l.Derived && l.Derived < capacity { // the voters hold more than their room
		room = int64(float64(room) * float64(l.Derived) / float64(capacity))
	}
	return room / RoomUnit * RoomUnit
}
