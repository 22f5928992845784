package main

import (
	"math"
	"strconv"
	"strings"

	"github.com/syncsh/syncsh/internal/cli/tty"
)

// sizeUnits has the units of bytes, from the largest.
var sizeUnits = []struct {
	suffix string
	bytes  int64
}{
	{"TiB", 1 << 40}, {"TB", 1e12}, {"GiB", 1 << 30}, {"GB", 1e9}, {"MiB", 1 << 20}, {"MB", 1e6}, {"KiB", 1 << 10}, {"KB", 1e3},
}

// parseSize parses a whole number with one of sizeUnits.
func parseSize(text string) (bytes int64, ok bool) {
	for _, u := range sizeUnits {
		digits, hasUnit := strings.CutSuffix(text, u.suffix)
		if n, err := strconv.ParseInt(strings.TrimSuffix(digits, " "), 10, 64); hasUnit && err == nil && n >= 0 && n <= math.MaxInt64/u.bytes {
			return n * u.bytes, true
		}
	}
	return 0, false
}

// sizeText writes a size exactly, as a setting takes it. If no unit makes that short, it adds the rounded size.
func sizeText(bytes int64) string {
	const shortMax = 9999
	if bytes < 1000 {
		return strconv.FormatInt(bytes, 10)
	}
	for _, u := range sizeUnits {
		if bytes%u.bytes == 0 && bytes/u.bytes <= shortMax {
			return strconv.FormatInt(bytes/u.bytes, 10) + u.suffix
		}
	}
	return strconv.FormatInt(bytes, 10) + " (" + tty.Size(uint64(bytes)) + ")"
}
