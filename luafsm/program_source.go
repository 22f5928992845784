package luafsm

import (
	"fmt"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm/internal/source"
	"github.com/yuin/gopher-lua/ast"
)

// A Finding is a problem at a position in a script.
type Finding struct {
	File      string
	Line, Col int
	Text      string
}

// String returns the finding as "file:line:column: text".
func (f Finding) String() string {
	return fmt.Sprintf("%s:%d:%d: %s", f.File, f.Line, f.Col, f.Text)
}

// A Source is a script that is being parsed and compiled.
type Source struct {
	Name  string
	Chunk []ast.Stmt

	scanned source.Script
}

// Parse parses a script as a deploy does, without running it.
func Parse(s command.Script) (*Source, *Finding) {
	src, f := readSource(s.Name, s.Source, settingMax("script_bytes"))
	if f == nil {
		f = src.parse()
	}
	return src, f
}

// readSource returns a source that has yet to be parsed.
func readSource(name, text string, bytesMax int) (*Source, *Finding) {
	scanned, f := source.Scan(name, text, bytesMax)
	if f != nil {
		return nil, (*Finding)(f)
	}
	return &Source{Name: name, scanned: *scanned}, nil
}

func (s *Source) parse() *Finding {
	chunk, f := s.scanned.Parse()
	s.Chunk = chunk
	return (*Finding)(f)
}

// Text returns the source, without any byte order mark or #! line.
func (s *Source) Text() string { return s.scanned.Text() }

// Doc returns the --- comment above a line, without its dashes.
func (s *Source) Doc(line int) string { return s.scanned.Doc(line) }

// Column returns the column of the nth occurrence of an identifier on a line, or 1 if none.
func (s *Source) Column(name string, line, nth int) int { return s.scanned.Column(name, line, nth) }
