package jsonvalue

import (
	"bytes"
	"encoding/json"
	"math"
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

// MayRepeatKey is a quick test that is false for most texts without a repeated key. v is the
// result of parsing text.
func MayRepeatKey(text []byte, v any) bool {
	n := members(v)
	return n > 0 && n != bytes.Count(text, []byte(":")) // each member has one colon
}

// members returns a lower bound of the number of object members in the JSON that v came from.
func members(v any) (n int) {
	switch v := v.(type) {
	case []any:
		for _, element := range v {
			n += members(element)
		}
	case map[string]any:
		for _, value := range v {
			n += 1 + members(value)
		}
	case map[any]any: // $map
		n = 1
		for _, value := range v {
			n += members(value)
		}
	case []byte: // $bytes
		n = 1
	case float64:
		if math.IsNaN(v) || math.IsInf(v, 0) { // $number
			n = 1
		}
	}
	return n
}
