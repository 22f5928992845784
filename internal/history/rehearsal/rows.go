package rehearsal

import (
	"encoding/binary"
	"math"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// A row is identified by the keys on its path, so it stays the same if its table is renamed. It is the number of its
// instance, followed by those keys. Rows sort as their keys do, so a walk finds the rows of a column in order.
type row string

// instanceRow returns the row without keys. instance is an index of sheet.instances, or 0 if the object is no instance.
func instanceRow(instance int) row { return row(binary.BigEndian.AppendUint32(nil, uint32(instance))) }

func (r row) instance() int { return int(binary.BigEndian.Uint32([]byte(r[:4]))) }

// below returns r with one more key.
func (r row) below(key lua.LValue) row {
	switch key := key.(type) {
	case lua.LString: // the end sorts before any byte
		return r + "s" + row(strings.ReplaceAll(string(key), "\x00", "\x00\x01")) + "\x00\x00"
	case lua.LNumber:
		const sign = 1 << 63
		bits := math.Float64bits(float64(key)) | sign
		if key < 0 {
			bits = ^bits
		}
		var encoded [8]byte
		binary.BigEndian.PutUint64(encoded[:], bits)
		return r + "n" + row(encoded[:])
	}
	return r + "b" + row(key.String()[:1]) // false or true
}
