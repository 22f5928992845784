package transfer

import (
	"bytes"
	"encoding/json"
)

// RepeatedKey returns a key that occurs twice in one object of text, which must be valid JSON.
// A decoder keeps only the last of its values.
func RepeatedKey(text []byte) (key string, found bool) {
	type member struct {
		object int // the offset of its opening brace
		key    string
	}
	seen := map[member]bool{}
	var open []int  // the objects that enclose the current offset
	var last []byte // the most recent string, with its quotes
	for at := 0; at < len(text); at++ {
		switch text[at] {
		case '{':
			open = append(open, at)
		case '}':
			open = open[:len(open)-1]
		case '"':
			start := at
			for at++; text[at] != '"'; at++ {
				if text[at] == '\\' {
					at++
				}
			}
			last = text[start : at+1]
		case ':':
			m := member{open[len(open)-1], unquote(last)}
			if seen[m] {
				return m.key, true
			}
			seen[m] = true
		}
	}
	return "", false
}

// unquote decodes a valid JSON string.
func unquote(quoted []byte) string {
	if !bytes.ContainsRune(quoted, '\\') {
		return string(quoted[1 : len(quoted)-1])
	}
	var text string
	_ = json.Unmarshal(quoted, &text)
	return text
}

// checkRepeatedKey warns if JSON in the given line loses a value to a repeated key.
func (o *Options) checkRepeatedKey(line int, text []byte) {
	if key, found := RepeatedKey(text); found {
		o.noteOncef("line %d has the key %.40q twice in one object, and only its last value is imported; later cases are not listed", line, key)
	}
}
