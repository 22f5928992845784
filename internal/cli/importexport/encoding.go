package importexport

// This file decodes the input, and explains the bytes that are not in its encoding. It never guesses that encoding.

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/syncsh/syncsh/internal/textfile"
)

// ParseEncoding returns the encoding that browsers know by that name.
func ParseEncoding(name string) (encoding.Encoding, error) {
	e, err := htmlindex.Get(name)
	if err != nil {
		return nil, errors.New("expected a name from the WHATWG Encoding Standard, such as windows-1250, iso-8859-15, macintosh or shift_jis")
	}
	return e, nil
}

// decoded returns a file as UTF-8. A byte order mark overrides Options.Encoding.
func (o *Options) decoded(file io.Reader) io.Reader {
	if o.Encoding == nil {
		return textfile.NewReader(file)
	}
	return transform.NewReader(file, unicode.BOMOverride(o.Encoding.NewDecoder()))
}

// replacement is what a decoder writes for bytes that its encoding lacks.
const replacement = string(utf8.RuneError)

// isGarbled reports whether decoded text had bytes that are not in the file's encoding.
func (o *Options) isGarbled(text string) bool {
	return !utf8.ValidString(text) || (o.Encoding != nil && strings.Contains(text, replacement))
}

// hasGarbled is isGarbled for bytes.
func (o *Options) hasGarbled(text []byte) bool {
	return !utf8.Valid(text) || (o.Encoding != nil && bytes.Contains(text, []byte(replacement)))
}

// encodingError continues a sentence that begins with garbled text.
func (o *Options) encodingError() error {
	if o.Encoding != nil {
		return errors.New("has bytes that its encoding lacks; check --encoding, or correct the file")
	}
	return errors.New(`is not UTF-8; name the file's encoding with --encoding, or save a sheet as "CSV UTF-8"`)
}

// garbledWord returns the first garbled word of a line.
func (o *Options) garbledWord(line string) string {
	for word := range strings.FieldsFuncSeq(line, func(r rune) bool { return !isContent(r) }) {
		if o.isGarbled(word) {
			return word
		}
	}
	return line
}

// adviseEncoding refuses the input if the survey has found garbled text. It then returns a preview with stand-ins for
// the garbled bytes, so that the other advice can be given too. No row is ever read that way.
func (p *preview) adviseEncoding(s survey, a *advice) *preview {
	if s.garbled == nil {
		return p
	}
	a.explain("%v", s.garbled)
	converted := *p
	converted.hasStandIns = true
	converted.text = nil
	for line := range bytes.Lines(p.text) {
		if !utf8.Valid(line) { // the code pages of Windows mostly agree on the signs in amounts
			line, _ = charmap.Windows1252.NewDecoder().Bytes(line)
		}
		converted.text = append(converted.text, bytes.ReplaceAll(line, []byte(replacement), []byte("¿"))...)
	}
	converted.sample = converted.text[:min(len(converted.text), sampleBytes)]
	return &converted
}

// flagName returns the name by which advice refers to a column. That is its position if its heading may have stand-ins.
func (p *preview) flagName(c *column) string {
	if p.hasStandIns && !c.named && strings.ContainsFunc(c.name, func(r rune) bool { return r >= utf8.RuneSelf }) {
		return fmt.Sprint(c.index + 1)
	}
	return c.name
}
