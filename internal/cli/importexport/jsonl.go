package importexport

import (
	"bufio"
	"bytes"
	"errors"
	"io"
)

// jsonLineRows reads JSON Lines.
func jsonLineRows(file io.Reader, o *Options) Rows {
	lines, line := bufio.NewScanner(file), 0
	lines.Buffer(make([]byte, sampleBytes), rowBytesMax)
	return func() (Row, error) {
		for lines.Scan() {
			text := bytes.TrimSpace(bytes.TrimPrefix(lines.Bytes(), []byte(bom))) // concatenated files can have a byte order mark on any line
			if line++; len(text) == 0 || line < o.From {
				continue
			}
			args, err := jsonLineArgs(line, text, o)
			if err != nil {
				return Row{}, &RowError{line, err}
			}
			return Row{line, args}, nil
		}
		switch err := lines.Err(); {
		case err == nil:
			return Row{}, io.EOF
		case errors.Is(err, bufio.ErrTooLong):
			return Row{}, &RowError{line + 1, errRowSize}
		default:
			return Row{}, &RowError{line + 1, err}
		}
	}
}

const bom = "\ufeff"

func jsonLineArgs(line int, text []byte, o *Options) ([]byte, error) {
	switch {
	case text[0] == '[':
		return nil, errors.New("found an array, but JSON Lines has one object per line; pass --format json")
	case string(text) == "{":
		return nil, errors.New("found a multi-line object, but JSON Lines has one object per line; pass --format json if each object is a row")
	case text[0] != '{':
		return nil, errors.New("not a JSON object; JSON Lines has one object per line")
	}
	return jsonArgs(line, text, o)
}
