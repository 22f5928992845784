package transfer

import "github.com/syncsh/syncsh/internal/jsonvalue"

// checkRepeatedKey warns if JSON in the given line loses a value to a repeated key.
func (o *Options) checkRepeatedKey(line int, text []byte) {
	if key, found := jsonvalue.RepeatedKey(text); found {
		o.noteOncef("line %d has the key %.40q twice in one object, and only its last value is imported; later cases are not listed", line, key)
	}
}
