package importexport

import (
	"bufio"
	"strings"

	"github.com/syncsh/syncsh/internal/lazyregexp"
)

// backslashNull is a missing value in a file with backslash escapes.
const backslashNull = `\N`

// hasEscapes reports whether the backslashes in the file's cells are escapes.
func (o *Options) hasEscapes() bool {
	return o.Quoting == QuotingBackslash || o.Quoting == QuotingCSVBackslash
}

// escapes has the characters that stand for another after a backslash. \0 is MySQL's.
var escapes = map[byte]byte{'0': 0, 'b': '\b', 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t', 'v': '\v'}

// unescape decodes the backslash escapes in a cell.
func unescape(cell string) string {
	if !strings.Contains(cell, `\`) {
		return cell
	}
	text := make([]byte, 0, len(cell))
	for i := 0; i < len(cell); i++ {
		c := cell[i]
		if c == '\\' && i+1 < len(cell) {
			i++
			c = cell[i]
			if meant, ok := escapes[c]; ok {
				c = meant
			}
		}
		text = append(text, c)
	}
	return string(text)
}

// escapesAsCSV rewrites a file with QuotingCSVBackslash so that a quotedReader finds its cells. Line
// numbers stay the same, and the cells still need unescape.
type escapesAsCSV struct {
	in   *bufio.Reader
	rest string // of the current line
	err  error  // follows rest
}

// csvEscapes doubles an escaped quote, and hides an escaped CR, which a quotedReader would drop before
// an LF. It matches an escaped backslash so that the character after that is left alone.
var csvEscapes = strings.NewReplacer(`\\`, `\\`, `\"`, `""`, "\\\r", `\r`)

func (r *escapesAsCSV) Read(p []byte) (int, error) {
	if r.rest == "" && r.err == nil {
		r.rest, r.err = r.in.ReadString('\n')
		r.rest = csvEscapes.Replace(r.rest)
	}
	if r.rest == "" {
		return 0, r.err
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

// These match a cell that has backslashes, all of which a database could have added.
var (
	// textEscapes is for the tab-separated text of PostgreSQL and MySQL.
	textEscapes = lazyregexp.New(`^(\\N|[^\\]*(\\[\\0bfnrtv][^\\]*)+)$`)
	// outfileEscapes is for MySQL's INTO OUTFILE, with any delimiter. That has no escapes with
	// letters, so a path such as C:\new is not mistaken for it.
	outfileEscapes = lazyregexp.New(`^[^\\]*(\\[\\0\r\n][^\\]*)+$`)
	// enclosedEscapes is for a cell of INTO OUTFILE that has kept its quotes, because they are not valid CSV.
	enclosedEscapes = lazyregexp.New(`^"[^\\"]*(\\[\\0"][^\\"]*)+"$`)
)

// mayBeEscaped reports whether a database may have added the backslashes in a cell. unquotedTabs
// says that the cell is from tab-separated values without quotes.
func mayBeEscaped(cell string, unquotedTabs bool) bool {
	if !strings.Contains(cell, `\`) { // spares most cells the patterns
		return false
	}
	return outfileEscapes.MatchString(cell) || enclosedEscapes.MatchString(cell) || (unquotedTabs && textEscapes.MatchString(cell))
}
