package lualib

import "strings"

// Sub implements string.sub. It returns a copy, for the reason given at the part function.
func Sub(m Meter, s string, i, j int64) (string, error) {
	return part(m, s, slice(s, i, j))
}

// part returns a copy of p, a substring of s, and charges m for it. Without the copy, a
// short substring would keep all of s alive, so a tiny state could pin any amount of
// memory. Even a short s may be part of a longer string, so the copy is skipped only if p
// is all of s.
func part(m Meter, s, p string) (string, error) {
	switch len(p) {
	case len(s):
		return s, nil
	case 0:
		return "", nil
	case 1:
		return string([]byte{p[0]}), m.Bytes(1) // allocates nothing
	}
	if err := m.Bytes(len(p)); err != nil {
		return "", err
	}
	return strings.Clone(p), nil
}

// slice returns bytes i to j of s, without copying. Negative positions count from the end.
func slice(s string, i, j int64) string {
	n := int64(len(s))
	i, j = relative(i, n), relative(j, n)
	i, j = max(i, 1), min(j, n)
	if i > j {
		return ""
	}
	return s[i-1 : j]
}

// relative converts a negative position to a one-based one, or to 0 if before the start.
func relative(i, n int64) int64 {
	if i < 0 {
		i += n + 1
	}
	return max(i, 0)
}

// byteResultsMax bounds how many values string.byte returns; Lua 5.1's limit
// for values on the C stack is 8000.
const byteResultsMax = 4096

const errSliceTooLong Error = "string slice too long"

// Byte implements string.byte(s, i, j), returning the selected bytes as a string. If the
// script omits j, the caller must pass i in its place.
func Byte(s string, i, j int64) (string, error) {
	sub := slice(s, i, j)
	if len(sub) > byteResultsMax {
		return "", errSliceTooLong
	}
	return sub, nil
}

const errCharValue Error = "invalid value"

// Char appends the byte with the code f, truncating any fraction as Lua 5.1 does.
func Char(b []byte, f float64) ([]byte, error) {
	if !(f > -1 && f < 256) {
		return b, errCharValue
	}
	return append(b, byte(int(f))), nil
}

// Rep returns n copies of s, charging for the result before allocating it.
func Rep(m Meter, s string, n int64) (string, error) {
	if n <= 0 || s == "" {
		return "", nil
	}
	if n > stringBytesMax/int64(len(s)) {
		return "", tooLarge(m)
	}
	if err := m.Bytes(len(s) * int(n)); err != nil {
		return "", err
	}
	return strings.Repeat(s, int(n)), nil
}

// tooLarge returns the error for an oversized result. The Meter's own limit error takes
// precedence over ErrStringTooLarge.
func tooLarge(m Meter) error {
	if err := m.Bytes(int(^uint(0) >> 1)); err != nil {
		return err
	}
	return ErrStringTooLarge
}

func Reverse(m Meter, s string) (string, error) {
	return mapBytes(m, s, func(b []byte) {
		for i, j := 0, len(b)-1; i < j; i, j = i+1, j-1 {
			b[i], b[j] = b[j], b[i]
		}
	})
}

// Upper converts ASCII letters to upper case and leaves other bytes unchanged.
func Upper(m Meter, s string) (string, error) {
	return mapBytes(m, s, func(b []byte) {
		for i, c := range b {
			if c >= 'a' && c <= 'z' {
				b[i] = c - 'a' + 'A'
			}
		}
	})
}

// Lower converts ASCII letters to lower case and leaves other bytes unchanged.
func Lower(m Meter, s string) (string, error) {
	return mapBytes(m, s, func(b []byte) {
		for i, c := range b {
			if c >= 'A' && c <= 'Z' {
				b[i] = c - 'A' + 'a'
			}
		}
	})
}

func mapBytes(m Meter, s string, f func([]byte)) (string, error) {
	if err := m.Bytes(len(s)); err != nil {
		return "", err
	}
	b := []byte(s)
	f(b)
	return string(b), nil
}
