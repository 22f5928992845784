package records

import (
	"strings"
	"testing"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/codec"
)

// A time is compared with a date as it is shown: in the user's zone, and to the second.
func TestFilterComparesDates(t *testing.T) {
	zone := time.FixedZone("", -5*3600)
	seconds := float64(time.Date(2030, 12, 31, 23, 30, 5, 0, zone).Unix()) + 0.75
	record := codec.AppendMapLen(nil, 2)
	for _, name := range []string{"at", "total"} {
		record = codec.AppendNumber(codec.AppendString(record, name), seconds)
	}
	times := Times{IsTime: func(fields []string) bool { return len(fields) == 1 && fields[0] != "total" }, Zone: zone}
	for filter, want := range map[string]string{
		`at == "2030-12-31 23:30:05"`:                   "true",
		`at > "2030-12-31 23:30:05"`:                    "false",
		`at >= "2030-12-31" and at < "2031-01-01"`:      "true",
		`"2030-12-31 23:31" > VALUE["at"]`:              "true",
		`at > "2030-12-31" and at > 0 and at % 1 > 0.5`: "true",
		`missing ~= "2030-12-31 23:30:05"`:              "true",
		`missing > "2030-12-31"`:                        "attempt to compare",
		`total > "2030-12-31"`:                          "attempt to compare",
		`at == "2030-12-31"`:                            "give a range",
		`at > "2030-02-30"`:                             "write a date as it is shown",
		`at > "2030-12-31 9:00"`:                        "write a date as it is shown",
		`at > 2030-12-31`:                               "has no quotes",
	} {
		var value lua.LValue
		e, err := compileRecordExpr(t.Context(), "filter", filter, Clauses{times: times})
		if err == nil {
			value, err = e.evaluate(codec.AppendInt(nil, 1), record)
		}
		if (err == nil && value.String() != want) || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: got %v and the error %v, want %s", filter, value, err, want)
		}
	}
}
