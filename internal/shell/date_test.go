package shell

import (
	"testing"

	"github.com/syncsh/syncsh/internal/shell/shelltest"
)

// The expected dates were produced by the reference interpreter, lua5.1.
func TestDate(t *testing.T) {
	s, out := newTestSession(t, shelltest.New())
	for code, want := range map[string]string{
		`print(os.date("!%a %A %b %B|%c|%x %X", 3938000))`:                 "Sun Sunday Feb February|Sun Feb 15 13:53:20 1970|02/15/70 13:53:20",
		`print(os.date("!%FT%TZ %D %R %j %U %u %w %V %G", 3938000))`:       "1970-02-15T13:53:20Z 02/15/70 13:53 046 07 7 0 07 1970",
		`print(os.date("!%d|%e|%I %p|100%%|Jan 2", 1.9))`:                  "01| 1|12 AM|100%|Jan 2",
		`local d = os.date("!*t", 3938000) print(d.yday, d.wday, d.isdst)`: "46\t1\tfalse",
		`print(os.time(os.date("*t", 3938000)), #os.date(nil, nil))`:       "3938000\t24",
	} {
		if err := s.Run(t.Context(), "main.lua", code, nil); err != nil {
			t.Errorf("%s: %v", code, err)
		}
		if got := out.Take(); got != want+"\n" {
			t.Errorf("%s: got %q, want %q", code, got, want)
		}
	}
}

// In a simulation, os.time reads the simulated clock and uses UTC, as os.date does.
func TestSimulatedTime(t *testing.T) {
	s, _, out := newSessionInFakeWorld(t, Config{})
	if err := s.Run(t.Context(), "main.lua", `print(os.time(nil), os.time{year = 1970, month = 1, day = 1})`, nil); err != nil {
		t.Fatal(err)
	}
	if got := out.Take(); got != "1800000000\t43200\n" {
		t.Errorf("got %q", got)
	}
}
