package records

import (
	"fmt"
	"math"
	"testing"
)

func TestCountAndLimitKeepOnlyTheirResult(t *testing.T) {
	for argument, most := range map[string]int{"| count": 0, "| count by n % 3": 3, "| sort n desc | limit 5": 10} {
		_, c, _ := CutClauses(argument)
		s, err := NewClauseSearch(t.Context(), c, c.Limit, math.MaxInt)
		if err != nil {
			t.Fatal(err)
		}
		for key := range 100 {
			addRecord(t, s, key, fmt.Sprintf("{n = %d}", key))
		}
		if held := len(s.result.Matches) + len(s.groups.list); held > most || s.result.Matched != 100 {
			t.Errorf("%s: holds %d of %d matches, want at most %d of 100", argument, held, s.result.Matched, most)
		}
	}
}
