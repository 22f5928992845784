package importexport

// This file reads ahead of an import, to find the reasons to refuse its input before the first row.

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
)

// adviceBytesMax is how much of a refused input is read, so that the advised flags fit more than its sample.
const adviceBytesMax = 16 << 20

// A preview is what is known about the input before the import begins.
type preview struct {
	file   io.Reader        // the input, from its start
	reopen func() io.Reader // returns the same again; nil for a pipe
	sample []byte           // the first sampleBytes
	text   []byte           // the sample, or what readOn has read
	isCut  bool             // the input may continue after text

	hasStandIns bool // see adviseEncoding
}

func newPreview(file io.Reader, sample []byte) *preview {
	sample = bytes.Clone(sample) // reading on overwrites it
	return &preview{file: file, sample: sample, text: sample, isCut: len(sample) == sampleBytes}
}

// refusal runs a check. If that fails, it reads on and repeats the check, so that the error names all that is wrong.
// The input is then consumed.
func (p *preview) refusal(o *Options, check func(*preview, *Options) error) error {
	err := check(p, o)
	if err == nil || !p.isCut {
		return err
	}
	text, readErr := io.ReadAll(io.LimitReader(p.file, adviceBytesMax))
	if readErr != nil {
		return errors.Join(err, readErr)
	}
	p.text = text
	p.isCut = len(text) == adviceBytesMax
	return cmp.Or(check(p, o.trial()), err)
}

// wholeLines returns the text without a last line that may be cut off.
func (p *preview) wholeLines() []byte {
	if p.isCut {
		return p.text[:bytes.LastIndexByte(p.text, '\n')+1]
	}
	return p.text
}

// open returns as many lines as can be read without consuming the input, and reports whether those are all.
func (p *preview) open() (lines io.Reader, isWhole bool) {
	if p.isCut && p.reopen != nil {
		return p.reopen(), true
	}
	return bytes.NewReader(p.wholeLines()), !p.isCut
}

// A survey is the result of a quick pass over the lines of a preview.
type survey struct {
	garbled  error  // about the first line that is not in the file's encoding
	lastLine []byte // the last line that has more than delimiters; nil if the end of the input is unknown
}

// survey checks the encoding of the lines from first to last, which is 0 for all. A resumed import is not surveyed.
func (p *preview) survey(first, last int, o *Options) (s survey) {
	if o.From > 0 || bytes.IndexByte(p.sample, 0) >= 0 { // checkHeader explains a binary file
		return s
	}
	file, isWhole := p.open()
	lines := bufio.NewScanner(fillingReader{file})
	lines.Buffer(make([]byte, sampleBytes), rowBytesMax)
	for n := 1; (last == 0 || n <= last) && lines.Scan(); n++ {
		line := lines.Bytes()
		if s.garbled == nil && n >= first && o.hasGarbled(line) {
			s.garbled = fmt.Errorf("%.40q in line %d %w", o.garbledWord(string(line)), n, o.encodingError())
		}
		if bytes.ContainsFunc(line, isContent) {
			s.lastLine = append(s.lastLine[:0], line...)
		}
	}
	if !isWhole || lines.Err() != nil { // the import reports the error at its row
		s.lastLine = nil
	}
	return s
}

// A fillingReader fills each buffer. A bufio.Scanner searches its whole line again after each read, so short reads
// would take quadratic time for a JSON array on one line.
type fillingReader struct{ io.Reader }

func (r fillingReader) Read(p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		var more int
		more, err = r.Reader.Read(p[n:])
		n += more
	}
	return n, err
}

func isContent(r rune) bool { return !strings.ContainsRune(delimiters+` "`, r) }
