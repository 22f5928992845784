package wire

import "slices"

// UsageObjectsMax is the maximum number of objects in a Usage, and also of indexes and of builds.
const UsageObjectsMax = 100

// Usage is the size of the replicated state. All nodes count its bytes in the same way.
type Usage struct {
	Bytes   int64         `msgpack:"bytes" json:"bytes"`                     // total size of objects and timers
	Quota   int64         `msgpack:"quota,omitempty" json:"quota,omitempty"` // the state_bytes setting; 0 if there is no quota
	Objects []ObjectUsage `msgpack:"objects" json:"objects"`                 // the largest objects, in descending order of size
	// FailedTimerBytes is the size of the failed timers, which Bytes includes.
	FailedTimerBytes int64 `msgpack:"failed_timer_bytes,omitempty" json:"failed_timer_bytes,omitempty"`
	// Packed reports that the small tables are packed, because the state would not fit otherwise.
	Packed bool `msgpack:"packed,omitempty" json:"packed,omitempty"`
	// Spilled reports that the state exceeds the voters' memory, so that its cold data is in their scratch files.
	Spilled bool `msgpack:"spilled,omitempty" json:"spilled,omitempty"`
	// PinnedBytes is the part of Bytes that can't become cold.
	PinnedBytes int64 `msgpack:"pinned_bytes,omitempty" json:"pinned_bytes,omitempty"`
	// Indexes are the largest indexes, in descending order of size. Bytes includes them, but Objects does not.
	Indexes []IndexUsage `msgpack:"indexes,omitempty" json:"indexes,omitempty"`
	// Builds are the objects for which a deploy is building indexes or converting tables. Bytes includes what it has built.
	Builds []Build `msgpack:"builds,omitempty" json:"builds,omitempty"`
	// WriteLimit is the memory that a call may now hold for its changes, or 0 if there is no limit.
	WriteLimit int64 `msgpack:"write_limit,omitempty" json:"write_limit,omitempty"`
	// Prototypes has the prototype of each object in those lists, by which permissions may cover it.
	Prototypes map[string]string `msgpack:"prototypes,omitempty" json:"-"`
}

// ScratchUsage describes the scratch file, in which a node keeps cold data.
type ScratchUsage struct {
	ColdBytes int64 `msgpack:"cold_bytes" json:"cold_bytes"` // the data in it, including replaced pages until they are freed
	FileBytes int64 `msgpack:"file_bytes" json:"file_bytes"` // the disk space that it takes
	// These count from the start of the node.
	ReadBytes    uint64 `msgpack:"read_bytes" json:"read_bytes"`
	WrittenBytes uint64 `msgpack:"written_bytes" json:"written_bytes"`
}

// IndexUsage is the size of one index of one object.
type IndexUsage struct {
	Object  string `msgpack:"object" json:"object"`
	Name    string `msgpack:"name" json:"name"`
	Table   string `msgpack:"table" json:"table"`
	Entries int64  `msgpack:"entries" json:"entries"`
	Rows    int64  `msgpack:"rows" json:"rows"` // of the table, including those that have no entry
	Bytes   int64  `msgpack:"bytes" json:"bytes"`
}

// Build is the progress of a deploy that waits for the new indexes, or the converted tables, of an object and its instances.
type Build struct {
	Object   string `msgpack:"object" json:"object"`
	Converts bool   `msgpack:"converts" json:"converts"`
	Percent  int64  `msgpack:"percent" json:"percent"` // 100 once the build waits for the deploy to be repeated
}

// ObjectUsage is the size of one object's state.
type ObjectUsage struct {
	Name  string `msgpack:"name" json:"name"`
	Bytes int64  `msgpack:"bytes" json:"bytes"`
}

// VisibleUsage returns a copy of u that lists only the objects for which visible returns
// true. u may be nil.
func VisibleUsage(u *Usage, visible func(object, prototype string) bool) *Usage {
	if u == nil {
		return nil
	}
	limited := *u
	limited.Objects = slices.DeleteFunc(slices.Clone(u.Objects), func(o ObjectUsage) bool { return !visible(o.Name, u.Prototypes[o.Name]) })
	limited.Indexes = slices.DeleteFunc(slices.Clone(u.Indexes), func(ix IndexUsage) bool { return !visible(ix.Object, u.Prototypes[ix.Object]) })
	limited.Builds = slices.DeleteFunc(slices.Clone(u.Builds), func(b Build) bool { return !visible(b.Object, u.Prototypes[b.Object]) })
	limited.Prototypes = nil
	return &limited
}
