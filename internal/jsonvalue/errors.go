package jsonvalue

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"
)

// ErrTrailing is returned by Parse when data follows the value.
var ErrTrailing = errors.New("unexpected data after the value")

// syntaxError says what is wrong with text, which the parser has rejected with the given error. It uses
// the wording of encoding/json, as do the commands that split a file into values with that package.
func syntaxError(text []byte, rejected error) error {
	if at := notText(text); at >= 0 {
		return fmt.Errorf(`byte %d is not UTF-8: send binary strings in base64, as {"$bytes":"..."}`, at)
	}
	d := json.NewDecoder(bytes.NewReader(text))
	switch err := d.Decode(new(json.RawMessage)); {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return errors.New("unexpected end of input")
	case err != nil:
		return err
	}
	if _, err := d.Token(); err != io.EOF {
		return fmt.Errorf("byte %d: %w", d.InputOffset(), ErrTrailing)
	}
	return rejected
}

// notText returns the offset of invalid UTF-8 or an unpaired surrogate escape in text, or -1.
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
