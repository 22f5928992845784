package main

import (
	"testing"
	"time"

	"github.com/syncsh/syncsh/persist"
)

func TestParseHistory(t *testing.T) {
	const week = 7 * 24 * time.Hour
	for text, want := range map[string]persist.History{
		"":        {},
		"7d":      {Age: week},
		"90m":     {Age: 90 * time.Minute},
		"30s,1GB": {Age: 30 * time.Second, Bytes: 1e9},
		"500MB":   {Bytes: 500e6},
		"7d,2GB":  {Age: week, Bytes: 2e9},
		"7d,2GiB": {Age: week, Bytes: 2 << 30},
		"2GB, 7d": {Age: week, Bytes: 2e9},
	} {
		if got, err := parseHistory(text); err != nil || got != want {
			t.Errorf("%q: got %+v, %v; want %+v", text, got, err, want)
		}
	}
	for _, text := range []string{"7", ",", "7d,", "7d,12h", "1GB,2GB", "7d,2GB,1h", "7d,0GB", "7d,2G", "500ms", "500mb", "0s", "999999d,2GB"} {
		if got, err := parseHistory(text); err == nil {
			t.Errorf("%q was accepted as %+v", text, got)
		}
	}
}
