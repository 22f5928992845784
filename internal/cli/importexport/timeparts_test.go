package importexport

import (
	"strings"
	"testing"
	"time"
)

func TestParseDateAgreesWithPackageTime(t *testing.T) {
	parts := []string{"0", "00", "2", "02", "12", "13", "29", "31", "32", "002", "1900", "2024", "feb", "dec"}
	theirLayouts := strings.NewReplacer("d", "2 ", "m", "1 ", "M", "Jan ", "y", "06 ", "Y", "2006 ")
	for _, layout := range []string{"dmY", "mdy", "Ymd", "dMy", "MdY"} {
		n := len(parts)
		for i := range n * n * n {
			date := [3]string{parts[i%n], parts[i/n%n], parts[i/n/n]}
			got, ok := parseDate(date, layout)
			want, err := time.Parse(theirLayouts.Replace(layout), strings.Join(date[:], " ")+" ")
			if ok != (err == nil) || !got.Equal(want) {
				t.Fatalf("%q as %s: got %v (%v), want %v (%v)", date, layout, got, ok, want, err)
			}
		}
	}
}

func TestParseClockAgreesWithPackageTime(t *testing.T) {
	for _, hour := range []string{"", "0", "09", "23", "24", "009"} {
		for _, rest := range []string{
			":", ":5", ":05", ":60", ":005", ":05.5", ":05:", ":05:7", ":05:07", ":05:60", ":05:007", ":05:07.", ":05:07.25", ":05:07,25",
			":05:07.1234567891", ":05:07.2.5", ":05:07:25",
		} {
			layout := "15:04"
			if strings.Count(rest, ":") > 1 {
				layout = "15:04:05"
			}
			got, ok := parseClock(hour + rest)
			want, err := time.Parse(layout, hour+rest)
			if ok != (err == nil) || (ok && got != want.Sub(want.Truncate(24*time.Hour))) {
				t.Errorf("%s: got %v (%v), want %v (%v)", hour+rest, got, ok, want, err)
			}
		}
	}
}

func TestMalformedOffsets(t *testing.T) {
	for _, text := range []string{"", "+", "01", "+1", "+100", "+1:00", "+01:0", "+01:60", "+01.00", "+010000", "+1:00:00", "+-1"} {
		if got, ok := parseOffset(text); ok {
			t.Errorf("%q: got %v, want no offset", text, got)
		}
	}
}
