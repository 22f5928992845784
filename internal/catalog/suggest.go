package catalog

import (
	"fmt"
	"sort"

	"github.com/syncsh/syncsh/scripts"
)

// Suggest returns "; did you mean 'x'?" for the candidate closest to name, or "" if no
// candidate is close.
func Suggest(name string, candidates []string) string {
	best, _ := Closest(name, candidates)
	if best == "" {
		return ""
	}
	return fmt.Sprintf("; did you mean '%s'?", best)
}

// Closest returns the candidate that the user most likely meant by name, and its edit
// distance from name. It returns "" if no candidate is close.
func Closest(name string, candidates []string) (string, int) {
	best, bestAt := "", len([]rune(name))/2+1
	sort.Strings(candidates)
	for _, c := range candidates {
		if d := distance(name, c); d < bestAt {
			best, bestAt = c, d
		}
	}
	return best, bestAt
}

// SuggestObject is like Suggest, but first checks for a built-in script with that name.
func SuggestObject(name string, candidates []string) string {
	if name == "test" {
		return "; to run specs, use 'syncsh test'"
	}
	if _, ok := scripts.Get(name + ".lua"); ok {
		return fmt.Sprintf("; to deploy the built-in script, run '.load %s' in the REPL or 'syncsh deploy %s' in a shell", name, name)
	}
	return Suggest(name, candidates)
}

// suggestBytesMax limits the length of the names that are compared.
const suggestBytesMax = 64

// distance returns the edit distance from a to b, counting an adjacent swap as one edit.
func distance(a, b string) int {
	if len(a) > suggestBytesMax || len(b) > suggestBytesMax {
		return suggestBytesMax
	}
	var before, above, row [suggestBytesMax + 1]uint8 // the distances of a[:i-2], a[:i-1] and a[:i] to each b[:j]
	for j := range len(b) + 1 {
		row[j] = uint8(j)
	}
	for i := 1; i <= len(a); i++ {
		before = above
		above = row
		row[0] = uint8(i)
		for j := 1; j <= len(b); j++ {
			cost := uint8(1)
			if a[i-1] == b[j-1] {
				cost = 0
			}
			row[j] = min(above[j]+1, row[j-1]+1, above[j-1]+cost)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], before[j-2]+1)
			}
		}
	}
	return int(row[len(b)])
}
