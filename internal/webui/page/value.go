package page

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/codec"
)

const (
	// valueBytesMax limits a value that is shown alone, or edited. It is twice the default size of a message.
	valueBytesMax = 2 << 20
	// Indentation multiplies the size of JSON by its depth.
	jsonBytesMax = 256 << 10
	jsonDepthMax = 32
	// spreadDepthMax limits the indentation of tables, for the same reason.
	spreadDepthMax = 4
)

// A wholeValue is a value other than a table, shown alone. A string's Text has no quotes, and escapes only
// for control characters and invalid UTF-8.
type wholeValue struct {
	cell
	Bytes  int    `json:"bytes"`          // the length of a string
	JSON   string `json:"json,omitempty"` // a string that is a JSON object or array, indented
	Absent bool   `json:"absent"`         // it is nil
}

func wholeValueOf(encoded []byte) *wholeValue {
	if kindOf(encoded) != kindString {
		return &wholeValue{cell: cellOf(encoded, cellBytesMax), Absent: isNil(encoded)}
	}
	r := codec.NewReader(encoded)
	text := r.String()
	shown := cell{Kind: kindString, Text: tty.Harmless(text[:min(len(text), valueBytesMax)]), Clipped: len(text) > valueBytesMax}
	return &wholeValue{cell: shown, Bytes: len(text), JSON: indented(text)}
}

// indented returns a JSON object or array with its numbers and strings as they are, or "" for any other text.
func indented(text string) string {
	if len(text) > jsonBytesMax {
		return ""
	}
	if depth := jsonDepth(text); depth == 0 || depth > jsonDepthMax {
		return ""
	}
	var out bytes.Buffer
	if json.Indent(&out, []byte(strings.TrimSpace(text)), "", "  ") != nil {
		return ""
	}
	return tty.Harmless(out.String())
}

// jsonDepth returns how deeply JSON is nested, up to its first error.
func jsonDepth(text string) (deepest int) {
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	for depth := 0; ; deepest = max(deepest, depth) {
		switch token, err := d.Token(); {
		case err != nil:
			return deepest
		case token == json.Delim('{'), token == json.Delim('['):
			depth++
		case token == json.Delim('}'), token == json.Delim(']'):
			depth--
		}
	}
}

// spreadText returns a value in Lua notation, with each field of a record on a line of its own.
func spreadText(encoded []byte) string { return spreadAt(encoded, 0) }

func spreadAt(encoded []byte, depth int) string {
	fields := fieldsOf(encoded)
	items := elementsOf(encoded)
	hasTables := slices.ContainsFunc(items, func(item []byte) bool { return kindOf(item) == kindTable })
	if depth == spreadDepthMax || (len(fields) == 0 && !hasTables) {
		return cellOf(encoded, valueBytesMax).Text
	}
	var lines []string
	for _, item := range items {
		lines = append(lines, spreadAt(item, depth+1))
	}
	for _, key := range slices.SortedFunc(maps.Keys(fields), compareKeys) {
		name := strings.TrimPrefix(indexOf([]byte(key)), ".")
		lines = append(lines, name+" = "+spreadAt(fields[key], depth+1))
	}
	margin := "\n" + strings.Repeat("  ", depth)
	return "{" + margin + "  " + strings.Join(lines, ","+margin+"  ") + "," + margin + "}"
}

// compareKeys orders encoded keys: numbers first, and then the others by their text.
func compareKeys(a, b string) int {
	x, y := []byte(a), []byte(b)
	return cmp.Or(cmp.Compare(kindOf(x), kindOf(y)), cmp.Compare(numberOf(x), numberOf(y)), strings.Compare(keyText(x), keyText(y)))
}
