package repl

import "regexp"

// secret matches input that probably contains a credential: a literal next to a name such
// as password or token, or credentials in an HTTP header or URL. It does not match a plain
// "key", which is usually a table key, or names such as token_count.
var secret = regexp.MustCompile(`(?i)(?:password|passwd|passphrase|secret|token|authorization|(?:\b|_)(?:pass|pwd)|(?:access|api|auth|private|secret)[_-]?key)[0-9]*["']?\]?\s*[~=,(]+\s*(?:["'0-9]|\[=*\[)` +
	`|["'](?:bearer|basic) \S|://[^/\s"':@]*:[^/\s"'@]+@`)
