package stable

import "unicode/utf8"

// Shortened returns s if it has at most bytesMax bytes. Otherwise it cuts s between two characters,
// and appends "...".
func Shortened(s string, bytesMax int) string {
	if len(s) <= bytesMax {
		return s
	}
	return s[:CharacterStart(s, bytesMax)] + "..."
}

// CharacterStart returns the offset of the UTF-8 character that includes s[i], or i if there is none.
func CharacterStart(s string, i int) int {
	for start := i; start >= 0 && start > i-utf8.UTFMax; start-- {
		if utf8.RuneStart(s[start]) {
			return start
		}
	}
	return i
}
