// Package jsonvalue converts Lua values to and from JSON, for the HTTP API and --json
// output:
//
//	number                  the shortest form that round-trips; integers below 1e21 with all their digits
//	nan, inf, -inf          {"$number":"nan"}
//	string                  string, or {"$bytes":"AAH/"} (base64) if it is not UTF-8
//	table with keys 1..n    array
//	empty table             [] if it was sent or is declared as a list, otherwise {}
//	other tables            object, with number and boolean keys converted to strings;
//	                        {"$map":[[key,value]...]} if keys would collide, a key is
//	                        not UTF-8, or the object would look like one of the $ forms
//	nil                     null
//
// In the exact form, keys are never converted to strings: such a table is always a $map.
package jsonvalue

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/lua/lualib"
	"github.com/syncsh/syncsh/internal/textfile"
)

// Keys of the $ forms, which represent values that JSON has no notation for.
const (
	numberKey = "$number"
	bytesKey  = "$bytes"
	mapKey    = "$map"
)

// style selects how tables and values without a JSON notation are written.
type style uint8

const (
	plainStyle  style = iota
	strictStyle       // fails instead of using a $ form
	exactStyle        // preserves the types of keys
)

// Append appends the JSON encoding of a msgpack value to b.
func Append(b, value []byte) ([]byte, error) { return AppendAs(b, value, nil) }

// Form is the JSON form that an annotation prescribes for a table.
type Form uint8

const (
	AnyForm    Form = iota
	ListForm        // an array, even if empty
	ObjectForm      // string keys: an object, even if empty
	KeyedForm       // number or boolean keys: a $map in the exact form, even if they are 1..n
)

// A Shape is a value's declared type. It selects the form of tables that could be written
// in several ways. A nil Shape means that nothing is declared.
type Shape interface {
	Form() Form
	Under(key any) Shape // shape of the entry at a string key, or of every element if key is nil
}

// AppendAs is like Append for a value with a declared shape.
func AppendAs(b, value []byte, as Shape) ([]byte, error) {
	r := codec.NewReader(value)
	b = appendValue(b, &r, 0, plainStyle, as)
	return b, r.End()
}

// AppendExact is like AppendAs but uses the exact form, which Parse reads back unchanged.
func AppendExact(b, value []byte, as Shape) ([]byte, error) {
	r := codec.NewReader(value)
	b = appendValue(b, &r, 0, exactStyle, as)
	return b, r.End()
}

func formOf(as Shape) Form {
	if as == nil {
		return AnyForm
	}
	return as.Form()
}

func under(as Shape, key any) Shape {
	if as == nil {
		return nil
	}
	return as.Under(key)
}

// ErrStrict is wrapped by AppendStrict's error when a value has no plain JSON form.
var ErrStrict = errors.New("can't be written as JSON")

// AppendStrict is like Append, but fails if the value needs one of the $ forms.
func AppendStrict(b, value []byte) ([]byte, error) {
	r := codec.NewReader(value)
	b = appendValue(b, &r, 0, strictStyle, nil)
	if err := r.End(); err != nil {
		return nil, err
	}
	return b, nil
}

func appendValue(b []byte, r *codec.Reader, depth int, s style, as Shape) []byte {
	if depth > codec.DepthMax {
		r.Refuse(codec.ErrDepth)
		return b
	}
	switch r.Peek() {
	case codec.KindNil:
		r.Raw()
		return append(b, "null"...)
	case codec.KindBool:
		return strconv.AppendBool(b, r.Bool())
	case codec.KindInt, codec.KindFloat:
		f := r.Number()
		if f-f == 0 {
			return AppendNumber(b, f)
		}
		if s == strictStyle {
			r.Refuse(fmt.Errorf("%s %w", specialName(f), ErrStrict))
		}
		return append(append(append(b, `{"$number":"`...), specialName(f)...), `"}`...)
	case codec.KindString, codec.KindBytes:
		text := r.Bytes()
		if utf8.Valid(text) {
			return appendString(b, text, s)
		}
		if s == strictStyle {
			r.Refuse(fmt.Errorf("a string that is not UTF-8 %w", ErrStrict))
		}
		b = append(b, `{"$bytes":"`...)
		return append(base64.StdEncoding.AppendEncode(b, text), `"}`...)
	case codec.KindArray:
		return appendArray(b, r, depth, s, as)
	case codec.KindMap:
		return appendMap(b, r, depth, s, as)
	}
	r.Raw() // records the decoding error in r
	return b
}

func specialName(f float64) string {
	for name, special := range specials {
		if f == special {
			return name
		}
	}
	return "nan"
}

// specials maps names to the numbers that JSON can't represent.
var specials = map[string]float64{"nan": math.NaN(), "inf": math.Inf(1), "-inf": math.Inf(-1)}

// AppendNumber appends a finite number.
func AppendNumber(b []byte, f float64) []byte {
	b, _ = lualib.AppendExactJSONNumber(b, f) // fails only if f is not finite
	return b
}

// AppendText appends s, which must be valid UTF-8, as a JSON string.
func AppendText[T string | []byte](b []byte, s T) []byte {
	const hex = "0123456789abcdef"
	b = append(b, '"')
	from := 0
	for i := range len(s) {
		c := s[i]
		if c >= ' ' && c != '"' && c != '\\' {
			continue
		}
		b = append(b, s[from:i]...)
		from = i + 1
		switch c {
		case '"', '\\':
			b = append(b, '\\', c)
		case '\n':
			b = append(b, `\n`...)
		case '\r':
			b = append(b, `\r`...)
		case '\t':
			b = append(b, `\t`...)
		default:
			b = append(b, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
		}
	}
	return append(append(b, s[from:]...), '"')
}

// appendString appends valid UTF-8. The strict style escapes it as json.encode does in methods.
func appendString[T string | []byte](b []byte, text T, s style) []byte {
	if s != strictStyle {
		return AppendText(b, text)
	}
	b, _ = lualib.AppendJSONString(b, string(text)) // fails only for invalid UTF-8
	return b
}

func appendArray(b []byte, r *codec.Reader, depth int, s style, as Shape) []byte {
	n := r.Len()
	if n == 0 {
		return appendEmpty(b, s, cmp.Or(formOf(as), ListForm))
	}
	if s == exactStyle && formOf(as) == KeyedForm {
		return appendPairs(b, r, n, true, depth, s, as)
	}
	return appendElements(b, r, n, false, depth, s, as)
}

// appendElements writes n values as an array. If the keys argument is true, each input
// value is preceded by a key, and the keys are skipped.
func appendElements(b []byte, r *codec.Reader, n int, keys bool, depth int, s style, as Shape) []byte {
	each := under(as, nil)
	b = append(b, '[')
	for i := range n {
		if i > 0 {
			b = append(b, ',')
		}
		if keys {
			r.Raw()
		}
		if b = appendValue(b, r, depth+1, s, each); r.Err() != nil {
			return b
		}
	}
	return append(b, ']')
}

func appendEmpty(b []byte, s style, form Form) []byte {
	switch {
	case form == ListForm:
		return append(b, "[]"...)
	case form == KeyedForm && s == exactStyle:
		return append(b, `{"$map":[]}`...)
	}
	return append(b, "{}"...)
}

func appendMap(b []byte, r *codec.Reader, depth int, s style, as Shape) []byte {
	if ahead := *r; (s != exactStyle || formOf(as) == ListForm) && isSequence(&ahead) {
		return appendElements(b, r, r.MapLen(), true, depth, s, as)
	}
	if ahead := *r; !isObject(&ahead, s) {
		if s == strictStyle {
			r.Refuse(fmt.Errorf("a table with these keys %w", ErrStrict))
		}
		return appendPairs(b, r, r.MapLen(), false, depth, s, as)
	}
	n := r.MapLen()
	if n == 0 {
		return appendEmpty(b, s, formOf(as))
	}
	b = append(b, '{')
	for i := range n {
		if i > 0 {
			b = append(b, ',')
		}
		key := keyText(r)
		b = append(appendString(b, key, s), ':')
		if b = appendValue(b, r, depth+1, s, under(as, key)); r.Err() != nil {
			return b
		}
	}
	return append(b, '}')
}

// appendPairs writes n entries as a $map. If the array argument is true, the input has no
// keys, and the keys 1..n are written.
func appendPairs(b []byte, r *codec.Reader, n int, array bool, depth int, s style, as Shape) []byte {
	each := under(as, nil)
	b = append(b, `{"$map":[`...)
	for i := range n {
		if i > 0 {
			b = append(b, ',')
		}
		if b = append(b, '['); array {
			b = strconv.AppendInt(b, int64(i+1), 10)
		} else {
			b = appendValue(b, r, depth+1, s, nil)
		}
		b = append(appendValue(append(b, ','), r, depth+1, s, each), ']')
		if r.Err() != nil {
			return b
		}
	}
	return append(b, "]}"...)
}

// isSequence reports whether the keys of a map are 1..n, with n > 0.
func isSequence(r *codec.Reader) bool {
	n := r.MapLen()
	for i := range n {
		if r.Peek() != codec.KindInt || r.Number() != float64(i+1) {
			return false
		}
		r.Raw()
	}
	return n > 0
}

// keyText reads a key and returns it as a JSON object key.
func keyText(r *codec.Reader) string {
	switch r.Peek() {
	case codec.KindBool:
		return strconv.FormatBool(r.Bool())
	case codec.KindInt, codec.KindFloat:
		f := r.Number()
		if f-f != 0 {
			return specialName(f)
		}
		return string(AppendNumber(nil, f))
	}
	return r.String()
}

// isObject reports whether a map can be written as a JSON object without ambiguity.
func isObject(r *codec.Reader, s style) bool {
	n := r.MapLen()
	var texts map[string]bool // non-string keys, converted to strings
	for range n {
		isText := r.Peek() == codec.KindString
		key := keyText(r)
		switch {
		case isText && (texts[key] || !utf8.ValidString(key)),
			!isText && s == exactStyle,
			n == 1 && s != strictStyle && (key == numberKey || key == bytesKey || key == mapKey):
			return false
		case !isText: // non-string keys sort first, so they are recorded before any collision
			if texts == nil {
				texts = map[string]bool{}
			}
			texts[key] = true
		}
		r.Raw()
	}
	return true
}

// ErrTrailing is returned by Parse when data follows the value.
var ErrTrailing = errors.New("unexpected data after the value")

// Parse parses JSON into a value for the Go client. It rejects integers that a Lua number
// can't represent exactly, and invalid Unicode.
func Parse(text []byte) (any, error) { return parser{}.parse(text) }

// ParseJavaScript is like Parse for a sender whose numbers are 64-bit floats. It accepts
// rounded integers: JSON.stringify writes 2^60 as 1152921504606847000. From any other
// sender, those digits would mean a different integer.
func ParseJavaScript(text []byte) (any, error) { return parser{rounds: true}.parse(text) }

type parser struct{ rounds bool }

func (p parser) parse(text []byte) (any, error) {
	text, err := textfile.Clean(text)
	if err != nil {
		return nil, err
	}
	if at := notText(text); at >= 0 {
		return nil, fmt.Errorf(`byte %d is not UTF-8: send binary strings in base64, as {"$bytes":"..."}`, at)
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	var v any
	if err := d.Decode(&v); err != nil {
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			err = errors.New("unexpected end of input")
		}
		return nil, err
	}
	if d.InputOffset() == int64(len(text)) { // skip Token, which would allocate to look for trailing data
		return p.plain(v)
	}
	if _, err := d.Token(); err != io.EOF {
		return nil, fmt.Errorf("byte %d: %w", d.InputOffset(), ErrTrailing)
	}
	return p.plain(v)
}

// notText returns the offset of invalid UTF-8 or an unpaired surrogate escape in text, or
// -1. The JSON decoder would silently replace either with U+FFFD.
func notText(text []byte) int {
	if !utf8.Valid(text) {
		for at := 0; ; {
			r, n := utf8.DecodeRune(text[at:])
			if r == utf8.RuneError && n <= 1 {
				return at
			}
			at += n
		}
	}
	for at := 0; at < len(text); at += 2 {
		next := bytes.IndexByte(text[at:], '\\')
		if next < 0 {
			break
		}
		at += next
		if r := escaped(text[at:]); utf16.IsSurrogate(r) {
			if utf16.DecodeRune(r, escaped(text[at+6:])) == utf8.RuneError {
				return at
			}
			at += 6
		}
	}
	return -1
}

// escaped returns the code unit of a leading \uXXXX escape, or 0 if there is none.
func escaped(text []byte) rune {
	if len(text) < 6 || text[0] != '\\' || text[1] != 'u' {
		return 0
	}
	r, _ := strconv.ParseUint(string(text[2:6]), 16, 16)
	return rune(r)
}

// plain converts the decoder's output in place, resolving numbers and $ forms.
func (p parser) plain(v any) (any, error) {
	switch v := v.(type) {
	case json.Number:
		f, err := v.Float64()
		if inexact := lualib.CheckInteger(v.String()); inexact != nil && !p.rounds {
			return nil, inexact
		}
		return f, err
	case []any:
		for i := range v {
			var err error
			if v[i], err = p.plain(v[i]); err != nil {
				return nil, err
			}
		}
	case map[string]any:
		if len(v) == 1 {
			for key, inner := range v {
				if out, special, err := p.form(key, inner); special || err != nil {
					return out, err
				}
			}
		}
		for k := range v {
			var err error
			if v[k], err = p.plain(v[k]); err != nil {
				return nil, err
			}
		}
	}
	return v, nil
}

// form decodes a $ form. The special result reports whether key is the name of a $ form.
func (p parser) form(key string, inner any) (out any, special bool, err error) {
	switch key {
	case numberKey:
		text, _ := inner.(string)
		if f, ok := specials[text]; ok {
			return f, true, nil
		}
		return nil, true, errors.New(`$number: expected "nan", "inf" or "-inf"`)
	case bytesKey:
		text, _ := inner.(string)
		b, err := base64.StdEncoding.DecodeString(text)
		if err != nil || text == "" && inner != "" {
			return nil, true, errors.New("$bytes: expected a base64 string")
		}
		return b, true, nil
	case mapKey:
		pairs, isList := inner.([]any)
		if !isList {
			return nil, true, errors.New("$map: expected an array of [key, value] pairs")
		}
		out := make(map[any]any, len(pairs))
		for _, entry := range pairs {
			pair, _ := entry.([]any)
			if len(pair) != 2 {
				return nil, true, errors.New("$map: expected an array of [key, value] pairs")
			}
			k, err := p.plain(pair[0])
			if b, isBytes := k.([]byte); isBytes {
				k = string(b)
			}
			if err == nil {
				err = checkKey(k)
			}
			if err == nil {
				if _, twice := out[k]; twice {
					return nil, true, fmt.Errorf("$map: duplicate key %#v", k)
				}
				out[k], err = p.plain(pair[1])
			}
			if err != nil {
				return nil, true, err
			}
		}
		return out, true, nil
	}
	return nil, false, nil
}

func checkKey(k any) error {
	switch k := k.(type) {
	case bool, string:
		return nil
	case float64:
		if k == k {
			return nil
		}
	}
	return errors.New("$map: a key must be a string, a number or a boolean")
}
