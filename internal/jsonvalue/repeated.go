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
			if key = string(last[1 : len(last)-1]); bytes.IndexByte(last, '\\') >= 0 {
				_ = json.Unmarshal(last, &key) // Parse has accepted the string
			}
			keys := open[len(open)-1]
			if keys[key] {
				return key, true
			}
			keys[key] = true
		}
	}
	return "", false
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
