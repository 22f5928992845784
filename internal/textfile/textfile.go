// Package textfile cleans up text saved by editors. It strips a UTF-8 byte order mark, and
// gives UTF-16, UTF-32 and gzip input a clearer error than a parser would.
package textfile

import (
	"bufio"
	"bytes"
	"errors"
	"io"
)

// These errors are returned when the input is in an unsupported format.
var (
	ErrUTF16 = errors.New("input is UTF-16; save it as UTF-8")
	ErrUTF32 = errors.New("input is UTF-32; save it as UTF-8")
	ErrGzip  = errors.New("input is gzip-compressed; decompress it first")
)

const (
	bom        = "\xef\xbb\xbf"
	sniffBytes = 4 // length of the longest signature that sniff checks
)

// Clean returns text without its byte order mark, or one of the package's errors.
func Clean(text []byte) ([]byte, error) {
	if err := sniff(text); err != nil {
		return nil, err
	}
	return bytes.TrimPrefix(text, []byte(bom)), nil
}

// CleanPEM is like Clean, for PEM files. These are often concatenated, so any block may follow a
// byte order mark, and a parser would skip that block silently.
func CleanPEM(text []byte) ([]byte, error) {
	if err := sniff(text); err != nil {
		return nil, err
	}
	return bytes.ReplaceAll(text, []byte(bom), nil), nil
}

// NewReader is like Clean, for a stream. To avoid stalling interactive input, it waits for
// further bytes only if the first byte could begin a byte order mark or gzip header.
func NewReader(r io.Reader) (*bufio.Reader, error) {
	in := bufio.NewReader(r)
	start, err := in.Peek(1)
	if err == nil {
		n := min(in.Buffered(), sniffBytes)
		if bytes.ContainsAny(start, "\x00\x1f") || start[0] >= bom[0] {
			n = sniffBytes
		}
		start, err = in.Peek(n)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	rest, err := Clean(start)
	if err != nil {
		return nil, err
	}
	_, err = in.Discard(len(start) - len(rest))
	return in, err
}

// sniff recognises UTF-16 and UTF-32 by their byte order mark. If there is no mark, it
// looks for the zero bytes that pad a leading ASCII character.
func sniff(text []byte) error {
	starts := func(s string) bool { return bytes.HasPrefix(text, []byte(s)) }
	switch {
	case starts("\x1f\x8b"):
		return ErrGzip
	case starts("\xff\xfe\x00\x00"), starts("\x00\x00\xfe\xff"):
		return ErrUTF32
	case starts("\xff\xfe"), starts("\xfe\xff"), len(text) >= 2 && (text[0] == 0) != (text[1] == 0):
		return ErrUTF16
	}
	return nil
}
