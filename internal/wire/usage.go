package wire

import "slices"

// UsageObjectsMax is how many objects a Usage lists.
const UsageObjectsMax = 100

// Usage is the size of the replicated state, in bytes that are counted the same way on
// all nodes.
type Usage struct {
	Bytes   int64         `msgpack:"bytes" json:"bytes"`                     // of objects and timers
	Quota   int64         `msgpack:"quota,omitempty" json:"quota,omitempty"` // the setting state_bytes; 0: none
	Objects []ObjectUsage `msgpack:"objects" json:"objects"`                 // the largest, in descending order
}

// ObjectUsage is the size of one object's state.
type ObjectUsage struct {
	Name  string `msgpack:"name" json:"name"`
	Bytes int64  `msgpack:"bytes" json:"bytes"`
}

// VisibleUsage returns a copy of u, which may be nil, that lists only the visible objects.
func VisibleUsage(u *Usage, visible func(object string) bool) *Usage {
	if u == nil {
		return nil
	}
	limited := *u
	limited.Objects = slices.DeleteFunc(slices.Clone(u.Objects), func(o ObjectUsage) bool { return !visible(o.Name) })
	return &limited
}
