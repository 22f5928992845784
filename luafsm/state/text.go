package state

import "unsafe"

// A Go string spends a whole word on its length. Keys are stored once in a tree node and once more in
// the table that they lead to, and both places have a byte to spare. So both places store a string as a
// pointer and a textLen.

// A textLen is the length of a string whose pointer refers to its bytes, or else longText.
type textLen uint8

// longText means that the pointer refers to a Go string.
const longText textLen = 255

// splitText splits s into the parts that joinText joins. The pointer is nil if s is empty.
func splitText(s string) (unsafe.Pointer, textLen) {
	switch {
	case s == "":
		return nil, 0
	case len(s) < int(longText):
		return unsafe.Pointer(unsafe.StringData(s)), textLen(len(s))
	}
	return unsafe.Pointer(new(s)), longText
}

func joinText(p unsafe.Pointer, n textLen) string {
	if n == longText {
		return *(*string)(p)
	}
	return unsafe.String((*byte)(p), n)
}

// sameText reports whether a and b are the same bytes in memory.
func sameText(a, b string) bool {
	return len(a) == len(b) && (a == "" || unsafe.StringData(a) == unsafe.StringData(b))
}
