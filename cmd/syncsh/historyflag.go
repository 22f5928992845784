package main

import (
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/syncsh/syncsh/persist"
)

var historyUnits = []struct {
	suffix string
	age    time.Duration
	bytes  int64
}{
	{"d", 24 * time.Hour, 0}, {"h", time.Hour, 0},
	{"MB", 0, 1e6}, {"GB", 0, 1e9}, {"TB", 0, 1e12},
}

// parseHistory parses a history retention limit, such as 7d or 10GB.
func parseHistory(text string) (h persist.History, err error) {
	if text == "" {
		return h, nil
	}
	for _, u := range historyUnits {
		digits, ok := strings.CutSuffix(text, u.suffix)
		n, err := strconv.ParseInt(digits, 10, 64)
		if !ok || err != nil || n < 1 || n > math.MaxInt64/max(int64(u.age), u.bytes) {
			continue
		}
		return persist.History{Age: time.Duration(n) * u.age, Bytes: n * u.bytes}, nil
	}
	return h, usage("--history %s: expected an age such as 12h or 7d, or a size such as 500MB or 10GB", text)
}
