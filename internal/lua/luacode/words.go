package luacode

import "strings"

// Words returns the runs of letters, digits and underscores in source, including those in strings
// and comments. It is much faster than Tokens.
func Words(source string) func(yield func(string) bool) {
	return strings.FieldsFuncSeq(source, func(r rune) bool {
		digit := r >= '0' && r <= '9'
		letter := (r >= 'a' && r <= 'z') || (r >= 'A' && r <= 'Z')
		return r != '_' && !digit && !letter
	})
}
