package signature

import "strings"

// A form is the syntax of a comment.
type form uint8

const (
	docForm   form = iota // ---, on a line of its own: the only form that holds annotations
	trailForm             // ---, after code
	plainForm             // --
	longForm              // one line of --[[ ]]
	deadForm              // the same, if a function that is commented out follows in the block
)

// A comment is the part of a comment that lies on one line.
type comment struct {
	line int // one-based
	col  int // offset of text in the line
	text string
	form form
}

// lineBreaks normalises line endings, so that line numbers match the Lua lexer's.
var lineBreaks = strings.NewReplacer("\r\n", "\n", "\n\r", "\n", "\r", "\n")

// A splitter separates a script's code from its comments. It knows enough Lua not to find
// comments in strings, or annotations in code that is commented out.
type splitter struct {
	comments []comment

	// The string or long comment that is open:
	closer    string // the text that ends it
	inComment bool
	undecided int // index of the long comment's first line that no function has followed yet
}

// split returns a script's comments, and the code of each line, indexed by line number.
func split(source string) (code []string, comments []comment) {
	lines := strings.Split(lineBreaks.Replace(strings.TrimPrefix(source, "\ufeff")), "\n")
	if strings.HasPrefix(lines[0], "#") {
		lines[0] = ""
	}
	var s splitter
	code = make([]string, len(lines)+1)
	for i, line := range lines {
		code[i+1] = s.line(i+1, line)
	}
	return code, s.comments
}

// line records the comments of a line, and returns its code.
func (s *splitter) line(number int, line string) string {
	var code strings.Builder
	at := s.close(number, line, 0, &code)
	for at < len(line) {
		rest := line[at:]
		text, dashes := strings.CutPrefix(rest, "--")
		switch level := longBracket(text); {
		case level >= 0:
			s.closer, s.inComment = "]"+strings.Repeat("=", level)+"]", dashes
			s.undecided = len(s.comments)
			at = s.close(number, line, len(line)-len(text)+level+2, &code)
		case dashes:
			text = strings.Clone(text) // or a type's name would keep this copy of the whole source
			c := comment{number, at + 2, text, plainForm}
			if strings.HasPrefix(text, "-") {
				c = comment{number, at + 3, text[1:], docForm}
				if strings.TrimLeft(line[:at], " \t") != "" {
					c.form = trailForm
				}
			}
			s.comments, at = append(s.comments, c), len(line)
		case rest[0] == '"', rest[0] == '\'':
			code.WriteByte(rest[0])
			s.closer, s.inComment = rest[:1], false
			at = s.close(number, line, at+1, &code)
		default:
			code.WriteByte(rest[0])
			at++
		}
	}
	return strings.Trim(code.String(), " \t\v\f")
}

// close reads the open string or long comment, if any, from an offset in a line. It returns
// the offset after its end, or the length of the line.
func (s *splitter) close(number int, line string, from int, code *strings.Builder) int {
	if s.closer == "" {
		return from
	}
	closer, at := s.closer, from
	if len(closer) == 1 { // a quoted string
		for ; at < len(line) && line[at] != closer[0]; at++ {
			if line[at] == '\\' {
				at++
			}
		}
		at = min(at, len(line))
	} else {
		text, _, _ := strings.Cut(line[from:], closer)
		at += len(text)
	}
	end := at
	if at < len(line) {
		end, s.closer = at+len(closer), ""
	}
	switch {
	case s.inComment:
		if text := trimSpace(line[from:at]); strings.Contains(text, "(") && declaresFunction.MatchString(text) {
			for ; s.undecided < len(s.comments); s.undecided++ {
				s.comments[s.undecided].form = deadForm
			}
		}
		s.comments = append(s.comments, comment{number, from, line[from:at], longForm})
	case len(closer) == 1:
		code.WriteString(line[from:end])
	default:
		code.WriteString(`""`)
	}
	return end
}

// longBracket returns the level of the long bracket that text starts with, or -1.
func longBracket(text string) int {
	rest, ok := strings.CutPrefix(text, "[")
	if !ok {
		return -1
	}
	after := strings.TrimLeft(rest, "=")
	if !strings.HasPrefix(after, "[") {
		return -1
	}
	return len(rest) - len(after)
}
