package repl

import (
	"strings"

	"github.com/syncsh/syncsh/internal/lazyregexp"
)

// secretName matches the end of a name such as db_password or apiKey. It does not match a
// plain "key", which is usually a table key, or names such as token_count.
const secretName = `(?:password|passwd|passphrase|secret|token|authorization|(?:\b|_)(?:pass|pwd)|(?:access|api|auth|private|secret)[_-]?key)[0-9]*`

// secret matches input that probably contains a credential.
var secret = lazyregexp.New(`(?i)` + strings.Join([]string{
	secretName + `["']?\]?\s*[~=,(]+\s*(?:["'0-9]|\[=*\[)`,   // a Lua literal
	secretName + `\\?["']\s*:\s*\\?["'0-9]`,                  // JSON
	`(?:` + secretName + `|cookie): +[^\s"']`,                // a header line, or YAML
	`(?:[?&"']|\[\[|--)[\w.-]*` + secretName + `=[^\s&"']`,   // a query, a form or a command
	`[?&](?:key|sig|[\w-]*signature)=[^\s&"']`,               // names that are secret only in a URL
	`(?:["']|(?:authorization|auth):)\s*(?:bearer|basic) \S`, // a header's value
	`://[^/\s"':@]*:[^/\s"'@]+@`,                             // a user and password in a URL
}, "|"))
