package lualib

import (
	"math"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/syncsh/syncsh/internal/stable"
)

const (
	// ErrJSONText is returned when a string is not valid UTF-8. JSON cannot represent it,
	// and replacing the invalid bytes would make distinct values equal.
	ErrJSONText   Error = "string is not valid UTF-8"
	errJSONNumber Error = "JSON has no such number: "
)

// AppendJSONString appends s as a JSON string. It escapes only quotes, backslashes and
// control characters. Control characters become \b, \t, \n, \f, \r or lower-case \u00xx.
func AppendJSONString(b []byte, s string) ([]byte, error) {
	if !utf8.ValidString(s) {
		return b, ErrJSONText
	}
	return QuoteJSON(b, s, "\b\t\n\f\r"), nil
}

// QuoteJSON appends valid UTF-8 as a JSON string. The control characters in short get
// their two-letter escapes, and all others \u00xx.
func QuoteJSON[T string | []byte](b []byte, s T, short string) []byte {
	const hex = "0123456789abcdef"
	b = append(b, '"')
	from := 0
	for i := range len(s) {
		c := s[i]
		if c >= ' ' && c != '"' && c != '\\' {
			continue
		}
		b, from = append(b, s[from:i]...), i+1
		switch {
		case c >= ' ':
			b = append(b, '\\', c)
		case strings.IndexByte(short, c) >= 0:
			b = append(b, '\\', escapeLetter(c))
		default:
			b = append(b, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
		}
	}
	return append(append(b, s[from:]...), '"')
}

// escapeLetter returns the letter that follows the backslash in the JSON escape of c.
func escapeLetter(c byte) byte {
	switch c {
	case '\b':
		return 'b'
	case '\t':
		return 't'
	case '\n':
		return 'n'
	case '\f':
		return 'f'
	case '\r':
		return 'r'
	}
	panic("lualib: JSON has no two-letter escape for byte " + strconv.Itoa(int(c)))
}

// AppendJSONNumber appends the shortest representation that parses back to f. As in
// ECMAScript, magnitudes from 1e-6 up to 1e21 have no exponent, and -0 is written as 0.
func AppendJSONNumber(b []byte, f float64) ([]byte, error) {
	if f-f != 0 {
		return b, errJSONNumber + Error(FormatNumber(f))
	}
	if f > -clampMax && f < clampMax {
		if i := int64(f); float64(i) == f {
			return strconv.AppendInt(b, i, 10), nil
		}
	}
	if a := math.Abs(f); a >= 1e-6 && a < 1e21 {
		return strconv.AppendFloat(b, f, 'f', -1, 64), nil
	}
	n := len(b)
	b = strconv.AppendFloat(b, f, 'e', -1, 64)
	// strconv pads the exponent to two digits: e-07.
	if e := len(b) - 2; e > n && b[e] == '0' && (b[e-1] == '-' || b[e-1] == '+') {
		b[e] = b[e+1]
		b = b[:e+1]
	}
	return b, nil
}

// AppendExactJSONNumber is like AppendJSONNumber, but writes integers from 2^53 to 1e21
// with their exact digits. ECMAScript pads the shortest digits with zeros, which a parser
// with 64-bit integers reads as a different number.
func AppendExactJSONNumber(b []byte, f float64) ([]byte, error) {
	if a := math.Abs(f); a >= 1<<53 && a < 1e21 {
		return strconv.AppendFloat(b, f, 'f', 0, 64), nil
	}
	return AppendJSONNumber(b, f)
}

// A Handler receives ParseJSON's events. If a method returns an error, the parser stops and
// returns that error unchanged. Key is called before each value in an object. Key and
// String receive newly allocated strings, for which the parser has already charged.
type Handler interface {
	Null() error
	Bool(v bool) error
	Number(f float64) error
	String(s string) error
	Begin(array bool) error
	Key(s string) error
	End(array bool) error
}

// jsonDepthMax limits the nesting of arrays and objects, matching the state's limit.
const jsonDepthMax = 100

// lenientDepthMax is the limit for ParseLenientJSON, matching the Go client's.
const lenientDepthMax = 128

// jsonKeyBytes is the charge for remembering a key, in addition to its length.
const jsonKeyBytes = 48

// ParseJSON strictly parses one RFC 8259 JSON text and reports its contents to h. It also
// rejects invalid UTF-8, unpaired surrogates, numbers that overflow a float64, duplicate
// keys and nesting deeper than 100. Syntax errors include the zero-based byte offset.
func ParseJSON(m Meter, s string, h Handler) error {
	p := jsonParser{meter: m, s: s, h: h, depthMax: jsonDepthMax}
	return p.parse()
}

// ParseExactJSON is like ParseJSON, but rejects integers that a float64 cannot hold exactly
// and skips a leading byte order mark.
func ParseExactJSON(m Meter, s string, h Handler) error {
	p := jsonParser{meter: m, s: s, h: h, depthMax: jsonDepthMax, exact: true}
	return p.parse()
}

// ParseLenientJSON is like ParseExactJSON, but allows duplicate keys and a depth of 128.
func ParseLenientJSON(m Meter, s string, h Handler) error {
	p := jsonParser{meter: m, s: s, h: h, depthMax: lenientDepthMax, exact: true, lenient: true}
	return p.parse()
}

// ScanJSON is like ParseJSON, for callers outside a script. It charges nothing and allows duplicate keys.
// It passes the text of each number to numeral, instead of calling h.Number. Strings may share memory with s.
func ScanJSON(s string, depthMax int, h Handler, numeral func(string) error) error {
	p := jsonParser{meter: unmetered{}, s: s, h: h, numeral: numeral, depthMax: depthMax, lenient: true, shares: true}
	return p.parse()
}

type unmetered struct{}

func (unmetered) Steps(int) error { return nil }
func (unmetered) Bytes(int) error { return nil }

func (p *jsonParser) parse() error {
	m, s := p.meter, p.s
	if p.exact {
		p.i = len(s) - len(strings.TrimPrefix(s, "\ufeff"))
	}
	if err := m.Steps(1 + len(s)/plainBytesPerStep); err != nil {
		return err
	}
	if err := p.run(); err != nil {
		return err
	}
	p.space()
	if p.i < len(s) {
		return p.fail(p.i, "text after the value")
	}
	return nil
}

type jsonParser struct {
	meter Meter
	s     string
	i     int
	h     Handler
	open  []jsonKeys

	depthMax int
	exact    bool               // rejects integers that would be rounded
	lenient  bool               // allows duplicate keys
	shares   bool               // returns strings without copying them
	numeral  func(string) error // if not nil, replaces h.Number
}

// jsonKeys is the set of keys seen in an open object, or nil for an array. It is never
// iterated, so map order cannot matter.
type jsonKeys map[string]struct{}

// uncheckedKeys stands for every object of a lenient parser, and stays empty.
var uncheckedKeys = jsonKeys{}

func (p *jsonParser) fail(at int, what string) error {
	return Error("JSON at byte " + strconv.Itoa(at) + ": " + what)
}

func (p *jsonParser) space() {
	for p.i < len(p.s) {
		switch p.s[p.i] {
		case ' ', '\t', '\n', '\r':
			p.i++
		default:
			return
		}
	}
}

// peek skips white space and returns the next byte, or 0 at the end of the input.
func (p *jsonParser) peek() byte {
	p.space()
	if p.i < len(p.s) {
		return p.s[p.i]
	}
	return 0
}

// run parses a value and everything nested in it, using p.open as its stack.
func (p *jsonParser) run() error {
	for {
		if err := p.meter.Steps(1); err != nil {
			return err
		}
		opened, err := p.value()
		if err != nil {
			return err
		}
		for {
			more, err := p.next(opened)
			if err != nil {
				return err
			}
			if more {
				break
			}
			if len(p.open) == 0 {
				return nil
			}
			opened = false
		}
	}
}

// next advances from the end of a value, or from an opening bracket, to the start of the
// next value. If there is none, it closes the innermost array or object.
func (p *jsonParser) next(opened bool) (more bool, err error) {
	if len(p.open) == 0 {
		return false, nil
	}
	keys := p.open[len(p.open)-1]
	closing := byte(']')
	if keys != nil {
		closing = '}'
	}
	c := p.peek()
	switch {
	case c == closing:
		p.i++
		p.open = p.open[:len(p.open)-1]
		return false, p.h.End(keys == nil)
	case opened:
	case c == ',':
		p.i++
	default:
		return false, p.fail(p.i, "',' or '"+string(rune(closing))+"' expected")
	}
	if keys == nil {
		return true, nil
	}
	return true, p.key(keys)
}

func (p *jsonParser) key(keys jsonKeys) error {
	if p.peek() != '"' {
		return p.fail(p.i, "key expected")
	}
	at := p.i
	k, err := p.text()
	if err != nil {
		return err
	}
	if _, twice := keys[k]; twice {
		return p.fail(at, "key occurs twice")
	}
	if err := p.meter.Bytes(jsonKeyBytes); err != nil {
		return err
	}
	if !p.lenient {
		keys[k] = struct{}{}
	}
	if p.peek() != ':' {
		return p.fail(p.i, "':' expected")
	}
	p.i++
	return p.h.Key(k)
}

func (p *jsonParser) value() (opened bool, err error) {
	switch c := p.peek(); {
	case c == '[':
		return true, p.push(nil)
	case c == '{' && p.lenient:
		return true, p.push(uncheckedKeys)
	case c == '{':
		return true, p.push(jsonKeys{})
	case c == '"':
		s, err := p.text()
		if err != nil {
			return false, err
		}
		return false, p.h.String(s)
	case c == '-' || (c >= '0' && c <= '9'):
		return false, p.number()
	case p.word("null"):
		return false, p.h.Null()
	case p.word("true"):
		return false, p.h.Bool(true)
	case p.word("false"):
		return false, p.h.Bool(false)
	}
	return false, p.fail(p.i, "value expected")
}

func (p *jsonParser) push(l jsonKeys) error {
	if len(p.open) == p.depthMax {
		return p.fail(p.i, "nested too deep")
	}
	p.i++
	p.open = append(p.open, l)
	return p.h.Begin(l == nil)
}

func (p *jsonParser) word(w string) bool {
	if !strings.HasPrefix(p.s[p.i:], w) {
		return false
	}
	p.i += len(w)
	return true
}

func (p *jsonParser) number() error {
	at := p.i
	if p.s[p.i] == '-' {
		p.i++
	}
	end, n := skipDigits(p.s, p.i)
	if n == 0 || (n > 1 && p.s[p.i] == '0') {
		return p.fail(at, "malformed number")
	}
	if end < len(p.s) && p.s[end] == '.' {
		if end, n = skipDigits(p.s, end+1); n == 0 {
			return p.fail(at, "malformed number")
		}
	}
	if end, n = skipExponent(p.s, end); n == 0 {
		return p.fail(at, "malformed number")
	}
	p.i = end
	if p.numeral != nil {
		return p.numeral(p.s[at:end])
	}
	if err := p.meter.Steps((end-at)/plainBytesPerStep + DecimalSteps(p.s[at:end])); err != nil {
		return err
	}
	f, err := stable.ParseFloat(p.s[at:end])
	if err != nil {
		return p.fail(at, "number out of range")
	}
	if numeral := p.s[at:end]; p.exact && math.Abs(f) >= 1<<53 && !strings.ContainsAny(numeral, ".eE") {
		if err := p.meter.Steps(len(numeral)); err != nil { // charge for CheckInteger, which formats all digits of f
			return err
		}
		if err := CheckInteger(numeral); err != nil {
			return p.fail(at, err.Error())
		}
	}
	return p.h.Number(f)
}

// text reads a string; p.i is at its opening quote.
func (p *jsonParser) text() (string, error) {
	from := p.i + 1
	escaped := false
	end := from
	for ; ; end++ {
		if end >= len(p.s) {
			return "", p.fail(p.i, "string without end")
		}
		c := p.s[end]
		if c == '"' {
			break
		}
		if c < ' ' {
			return "", p.fail(end, "control character in a string")
		}
		if c == '\\' {
			escaped = true
			end++
		}
	}
	raw := p.s[from:end]
	p.i = end + 1
	if err := p.meter.Bytes(len(raw)); err != nil {
		return "", err
	}
	if !utf8.ValidString(raw) {
		return "", p.fail(from, "string is not valid UTF-8")
	}
	switch {
	case escaped:
		return p.unescape(raw, from)
	case p.shares:
		return raw, nil
	}
	return string([]byte(raw)), nil
}

// unescape decodes the escapes in raw. The from argument is the offset of raw in the input.
func (p *jsonParser) unescape(raw string, from int) (string, error) {
	b := make([]byte, 0, len(raw))
	for i := 0; i < len(raw); i++ {
		if raw[i] != '\\' {
			b = append(b, raw[i])
			continue
		}
		at := from + i
		i++
		switch raw[i] {
		case '"', '\\', '/':
			b = append(b, raw[i])
		case 'b':
			b = append(b, '\b')
		case 't':
			b = append(b, '\t')
		case 'n':
			b = append(b, '\n')
		case 'f':
			b = append(b, '\f')
		case 'r':
			b = append(b, '\r')
		case 'u':
			r, n := escapedRune(raw[i-1:])
			if n == 0 {
				return "", p.fail(at, `malformed \u`)
			}
			b = utf8.AppendRune(b, r)
			i += n - 2
		default:
			return "", p.fail(at, "unknown escape")
		}
	}
	return string(b), nil
}

// escapedRune decodes a \uxxxx escape or surrogate pair at the start of s. It returns the
// rune and the number of bytes read, which is 0 if the escape is malformed.
func escapedRune(s string) (r rune, n int) {
	hi, ok := hexUnit(s)
	if !ok {
		return 0, 0
	}
	if hi < 0xd800 || hi >= 0xe000 {
		return hi, 6
	}
	lo, ok := hexUnit(s[6:])
	if !ok || hi >= 0xdc00 || lo < 0xdc00 || lo >= 0xe000 {
		return 0, 0
	}
	return 0x10000 + (hi-0xd800)<<10 + lo - 0xdc00, 12
}

func hexUnit(s string) (rune, bool) {
	if len(s) < 6 || s[:2] != `\u` {
		return 0, false
	}
	r, err := strconv.ParseUint(s[2:6], 16, 16)
	return rune(r), err == nil
}
