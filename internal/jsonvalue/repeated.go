package jsonvalue

import (
	"bytes"
	"encoding/json"
	"math"
)

// RepeatedKey returns a key that an object in text has twice. Parse keeps only its last value.
// v is the result of parsing text.
func RepeatedKey(text []byte, v any) (key string, found bool) {
	// Each member has one colon, so text rarely needs to be read again.
	if n := members(v); n == 0 || n == bytes.Count(text, []byte(":")) {
		return "", false
	}
	var open []map[string]bool // the keys of each enclosing object
	var last []byte            // the latest string, with its quotes
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '{':
			open = append(open, map[string]bool{})
		case '}':
			open = open[:len(open)-1]
		case '"':
			start := i
			for i++; text[i] != '"'; i++ {
				if text[i] == '\\' {
					i++
				}
			}
			last = text[start : i+1]
		case ':':
			key, keys := unquote(last), open[len(open)-1]
			if keys[key] {
				return key, true
			}
			keys[key] = true
		}
	}
	return "", false
}

// unquote returns the contents of a valid JSON string.
func unquote(quoted []byte) string {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return string(quoted[1 : len(quoted)-1])
	}
	var text string
	_ = json.Unmarshal(quoted, &text) // cannot fail
	return text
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
