package state

import (
	"unsafe"

	lua "github.com/yuin/gopher-lua"
)

// An item is an entry of a table.
type item struct {
	key key
	val lua.LValue
}

// A cell is an item as a tree node stores it.
type cell struct {
	// n is key.n. If text is not nil, the key is known to be a string, so the bits that would mark it as
	// one hold its textLen instead.
	n    uint64
	text unsafe.Pointer // see splitText
	val  word
}

// keyPrefixBits is the number of bits of key.n that hold the start of a string.
const keyPrefixBits = 48

func cellOf(k key, w word) cell {
	text, length := splitText(k.s)
	if text != nil {
		k.n = uint64(length)<<keyPrefixBits | k.n&(1<<keyPrefixBits-1)
	}
	return cell{k.n, text, w}
}

func (c *cell) key() key {
	if c.text == nil {
		return key{n: c.n}
	}
	return key{keyStrMin | c.n&(1<<keyPrefixBits-1), joinText(c.text, textLen(c.n>>keyPrefixBits))}
}

// isShortText reports whether the key is a string of the given length, which must be less than
// longText. It reports false for the empty string.
func (c *cell) isShortText(length int) bool {
	return c.text != nil && c.n>>keyPrefixBits == uint64(length)
}
