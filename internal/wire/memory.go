package wire

// HolderUsage is one part of a node's memory budget.
type HolderUsage struct {
	Name  string `msgpack:"name" json:"name"`
	Bytes int64  `msgpack:"bytes" json:"bytes"`
	Limit int64  `msgpack:"limit" json:"limit"` // 0 if unlimited
	Shed  uint64 `msgpack:"shed" json:"shed"`   // items that were refused or evicted
}
