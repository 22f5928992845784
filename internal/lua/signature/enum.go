package signature

import (
	"slices"
	"strconv"
	"strings"

	"github.com/syncsh/syncsh/internal/lazyregexp"
)

// An enumTable is what the table below an @enum allows.
type enumTable struct {
	values, keys Type
	text         string // equal texts declare equal tables
}

// enumType returns the type that an @enum declares.
func (a *annotation) enumType() Type {
	if a.byKey {
		return a.table.keys
	}
	return a.table.values
}

// enumText completes annotation.text, which lacks the table of an @enum.
func (a *annotation) enumText() string {
	if a.table == nil {
		return ""
	}
	return a.table.text
}

var unreadableEnum = cannotCheck(`an @enum unless a table of literals follows it; write ---@alias Name "a"|"b"`)

// readEnums gives each @enum of a script the table on the next line of code.
func (s *script) readEnums(source string) {
	var reader *enumReader
	for _, r := range s.runs {
		for i := range r.annotations {
			if r.annotations[i].tag != "enum" {
				continue
			}
			if reader == nil {
				reader = newEnumReader(s.code, source)
			}
			r.annotations[i].table = reader.tableAt(r.target)
		}
	}
}

// An enumReader reads table constructors with the parser of annotations.
type enumReader struct {
	lines  []comment // the script's code, by line number
	read   []bool
	tables map[int]*enumTable // by line number, since many annotations may precede one table
	// hasLongStrings says that "" may stand for a long string, whose text the code lacks.
	hasLongStrings bool
}

func newEnumReader(code []string, source string) *enumReader {
	r := &enumReader{read: make([]bool, len(code)), tables: map[int]*enumTable{}}
	r.hasLongStrings = strings.Contains(source, "[[") || strings.Contains(source, "[=")
	for line, text := range code {
		r.lines = append(r.lines, comment{line: line, text: text, form: docForm})
	}
	return r
}

// tableHead matches the code before the constructor of an enum's table.
var tableHead = lazyregexp.New(`^(return|(local\s+)?[\w.]+\s*=)`)

func (r *enumReader) tableAt(line int) *enumTable {
	if r.tables[line] == nil {
		r.tables[line] = r.readTable(line)
	}
	return r.tables[line]
}

func (r *enumReader) readTable(line int) *enumTable {
	unreadable := &enumTable{values: unreadableEnum, keys: unreadableEnum}
	head := tableHead.FindString(r.lines[line].text)
	if head == "" {
		return unreadable
	}
	p := &parser{lines: r.lines, read: r.read}
	p.moveTo(line)
	p.take(head)
	p.slide()
	p.want("{")
	var keys, values []Type
	p.list("}", func() {
		keys = append(keys, r.key(p))
		values = append(values, r.literal(p))
	})
	if p.fault != nil || len(values) == 0 {
		return unreadable
	}
	p.record()
	return &enumTable{values: distinctUnion(values), keys: distinctUnion(keys), text: p.recorded.String()}
}

// key parses what precedes an entry's value.
func (r *enumReader) key(p *parser) Type {
	var key Type
	switch {
	case p.take("["):
		key = r.literal(p)
		p.want("]")
	case p.isWord():
		key = stringLiteral(p.word())
	default: // an element of a list
		return unreadableEnum
	}
	p.want("=")
	p.slide()
	return key
}

// hexadecimal matches a numeral that Lua has, and annotations lack. A float holds 13 digits exactly.
var hexadecimal = lazyregexp.New(`^0[xX][0-9a-fA-F]{1,13}\b`)

func (r *enumReader) literal(p *parser) Type {
	rest := p.rest()
	if text := hexadecimal.FindString(rest); text != "" {
		p.take(text)
		n, _ := strconv.ParseInt(text, 0, 64)
		return Type{Kind: Literal, Text: strconv.FormatInt(n, 10), Value: float64(n)}
	}
	// An annotation reads '"red"' as "red", which Lua doesn't.
	isQuotedTwice := strings.HasPrefix(rest, `'"`) || strings.HasPrefix(rest, `"'`)
	t := p.single()
	if t.Kind != Literal || isQuotedTwice || (t.Value == "" && r.hasLongStrings) {
		p.fail("a literal is missing")
	}
	return t
}

func distinctUnion(literals []Type) Type {
	seen := map[any]bool{}
	return union(slices.DeleteFunc(literals, func(t Type) bool {
		repeated := seen[t.Value]
		seen[t.Value] = true
		return repeated
	}))
}
