// Package source reads a script: it checks the limits on its complexity, parses it, and finds its doc comments.
package source

import (
	"fmt"
	"strings"

	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/internal/lua/lualib"
	"github.com/syncsh/syncsh/internal/stable"
	"github.com/yuin/gopher-lua/ast"
	"github.com/yuin/gopher-lua/parse"
)

// These constants limit a script's complexity, because gopher-lua's parser has no limits of
// its own. It recurses into nested constructs, and its time is quadratic in the number of
// operators in an expression.
const (
	TokensMax    = 50_000 // per script; about 5000 lines, which take 100 ms to compile
	NestingMax   = 100    // nested blocks and brackets
	OperatorsMax = 150    // operators, calls and index operations in one expression
	ElseifsMax   = 150    // per if statement
	FunctionsMax = 16     // nested functions
	LabelsMax    = 100    // labels and gotos per script
)

// DocBytesMax limits the doc comment of a definition, which is repeated for each instance described.
const DocBytesMax = 8192

// shownTokenMax is the length of the longest token that a syntax error quotes.
const shownTokenMax = 64

// A Finding is a problem at a position in a script. It converts to a luafsm.Finding.
type Finding struct {
	File      string
	Line, Col int
	Text      string
}

// A Script is a source that has been scanned.
type Script struct {
	name    string
	text    string // without any byte order mark or #! line
	tokens  []ast.Token
	docs    map[int]string       // doc comments (those that start with "---"), keyed by the line that follows them
	columns map[nameOnLine][]int // columns of identifiers; built on demand by Column
}

// Scan tokenises a script and checks it against the complexity limits.
func Scan(name, text string, bytesMax int) (*Script, *Finding) {
	s := &Script{name: name}
	fail := func(line, col int, format string, args ...any) (*Script, *Finding) {
		return nil, &Finding{name, line, col, fmt.Sprintf(format, args...)}
	}
	if len(text) > bytesMax {
		return fail(1, 1, "script of %d bytes, at most %d are allowed", len(text), bytesMax)
	}
	text = strings.TrimPrefix(text, "\ufeff")
	if strings.HasPrefix(text, "\x1b") {
		return fail(1, 1, "bytecode is not accepted")
	}
	if strings.HasPrefix(text, "#") { // skip a #! line, but keep its line break
		text = strings.TrimLeftFunc(text, func(r rune) bool { return r != '\n' })
	}
	s.text = text
	if f := s.scan(); f != nil {
		return nil, f
	}
	return s, nil
}

// Charges for deploying a script.
const (
	ScanBytesPerStep = 2  // bytes scanned per step
	TokenSteps       = 40 // parsing, checking and compiling a token
)

// Steps returns the charge for parsing and compiling the script.
func (s *Script) Steps() int {
	n := TokenSteps * len(s.tokens)
	for _, t := range s.tokens {
		if t.Type == parse.TNumber {
			n += lualib.DecimalSteps(t.Str)
		}
	}
	return n
}

// Parse returns the script's statements.
func (s *Script) Parse() ([]ast.Stmt, *Finding) {
	chunk, err := parse.Parse(strings.NewReader(s.text), s.name)
	if err != nil {
		f := syntaxFinding(s.name, err)
		if n := len(s.tokens); f.Text == endOfScript && n > 0 {
			f.Line, f.Col = s.tokens[n-1].Pos.Line, max(s.tokens[n-1].Pos.Column, 1)
			f.Text += luacode.UnfinishedHint(s.text, s.tokens)
		} else {
			f.Text += luacode.SignHint(s.text, f.Line, f.Col)
		}
		return nil, f
	}
	return chunk, nil
}

const endOfScript = "unexpected end of the script"

func syntaxFinding(name string, err error) *Finding {
	e, ok := err.(*parse.Error)
	if !ok {
		return &Finding{name, 1, 1, "syntax error"}
	}
	f := &Finding{name, e.Pos.Line, max(e.Pos.Column, 1), e.Message}
	switch {
	case e.Pos.Line < 1:
		f.Line, f.Text = 1, endOfScript
	case e.Token != "" && len(e.Token) <= shownTokenMax:
		f.Text = fmt.Sprintf("%s near '%s'", e.Message, strings.ToValidUTF8(e.Token, "\ufffd"))
	}
	return f
}

// level is a bracket or block that is open while a script is scanned.
type level struct {
	operators, elseifs int
	function           bool
	shared             bool // a grouping parenthesis, whose operators count for the enclosing level too
}

// shape tracks the nesting of the tokens read so far. levels must not be empty.
type shape struct {
	levels            []level // the last one is innermost
	labels, functions int
}

func (p *shape) top() *level { return &p.levels[len(p.levels)-1] }

// scan tokenises the script and rejects it if it is too complex to parse and compile.
func (s *Script) scan() *Finding {
	sc := parse.NewScanner(strings.NewReader(s.text), s.name)
	lexer := &parse.Lexer{}
	p := shape{levels: []level{{}}}
	last := ast.Token{Type: ';'}
	for {
		lexer.PrevTokenType = last.Type
		tok, err := sc.Scan(lexer)
		if err != nil {
			f := syntaxFinding(s.name, err)
			if f.Text == endOfScript {
				f.Line, f.Col = max(last.Pos.Line, 1), max(last.Pos.Column, 1)
			}
			f.Text += luacode.SignHint(s.text, f.Line, f.Col)
			return f
		}
		if tok.Type < 0 {
			break
		}
		s.tokens = append(s.tokens, tok)
		p.add(tok.Type, last.Type)
		text, limit := p.beyond()
		if len(s.tokens) > TokensMax {
			text, limit = "more than %d tokens in one script", TokensMax
		}
		if text != "" {
			return &Finding{s.name, tok.Pos.Line, max(tok.Pos.Column, 1), fmt.Sprintf(text, limit)}
		}
		last = tok
	}
	s.readDocs()
	return nil
}

// add processes the next token, of type t. last is the previous token's type.
func (p *shape) add(t, last int) {
	top := p.top()
	switch t {
	case '(', '{', '[', parse.TFunction, parse.TDo, parse.TIf, parse.TRepeat:
		p.open(t, last)
	case ')', '}', ']', parse.TEnd, parse.TUntil:
		p.close(t)
	case parse.TElseIf:
		top.elseifs++
		top.operators = 0
	case ',', ';', '=', parse.TThen, parse.TElse, parse.TLocal, parse.TReturn, parse.TWhile, parse.TFor, parse.TIn, parse.TBreak:
		top.operators = 0
	case parse.TGoto, parse.T2Colon:
		p.labels++
		top.operators = 0
	case parse.TIdent, parse.TNumber, parse.TString, parse.TNil, parse.TTrue, parse.TFalse, parse.T3Comma:
		switch {
		case t == parse.TIdent && endsOperand(last):
			top.operators = 0 // a new statement
		case t == parse.TString && endsOperand(last):
			top.operators++ // a call
		}
	default: // an operator, '.' or ':'
		top.operators++
	}
}

func (p *shape) open(t, last int) {
	top := p.top()
	l := level{function: t == parse.TFunction}
	switch {
	case l.function && endsOperand(last):
		top.operators = 0 // a new statement
	case endsOperand(last) || t == '[':
		top.operators++ // a call or an index operation
	case t == '(':
		l.shared, l.operators = true, top.operators
	}
	if l.function {
		p.functions++
	}
	if t != '(' && t != '{' && t != '[' && !l.function {
		top.operators = 0
	}
	p.levels = append(p.levels, l)
}

// close ends the innermost bracket or block. Mismatches are left to the parser.
func (p *shape) close(t int) {
	if len(p.levels) == 1 {
		return
	}
	closed := *p.top()
	p.levels = p.levels[:len(p.levels)-1]
	if closed.function {
		p.functions--
	}
	if closed.shared {
		p.top().operators = closed.operators
	}
	if t == parse.TUntil {
		p.top().operators = 0
	}
}

// beyond returns the error format and the value of the limit that has been exceeded. The
// format is empty if all limits are met.
func (p *shape) beyond() (text string, limit int) {
	switch {
	case p.top().elseifs > ElseifsMax:
		return "more than %d elseif in one if", ElseifsMax
	case p.labels > 2*LabelsMax:
		return "more than %d labels and gotos", LabelsMax
	case p.top().operators > OperatorsMax:
		return "more than %d operators in one expression", OperatorsMax
	case len(p.levels) > NestingMax:
		return "nested deeper than %d", NestingMax
	case p.functions > FunctionsMax:
		return "functions nested deeper than %d", FunctionsMax
	}
	return "", 0
}

func endsOperand(t int) bool {
	switch t {
	case parse.TIdent, parse.TNumber, parse.TString, parse.TNil, parse.TTrue, parse.TFalse, parse.T3Comma, ')', ']', '}', parse.TEnd:
		return true
	}
	return false
}

// readDocs collects the doc comments (those that start with "---"), keyed by the line that follows
// them. Every definition on that line gets the comment as its documentation.
func (s *Script) readDocs() {
	s.docs = make(map[int]string)
	code := make(map[int]bool)
	for _, t := range s.tokens {
		code[t.Pos.Line] = true
	}
	var block []string
	bytes := 0
	for i, line := range strings.Split(s.text, "\n") {
		text, ok := strings.CutPrefix(stable.TrimSpace(line), "---")
		if ok && !code[i+1] {
			if bytes += len(text); bytes <= DocBytesMax {
				block = append(block, strings.TrimPrefix(text, " "))
			}
			continue
		}
		if len(block) > 0 {
			s.docs[i+1] = strings.Join(block, "\n")
		}
		block, bytes = block[:0], 0
	}
}

// Tokens returns the script's tokens, which the caller must not modify.
func (s *Script) Tokens() []ast.Token { return s.tokens }

// OnlyDocs returns a script that keeps nothing but the doc comments in memory.
func (s *Script) OnlyDocs() Script { return Script{name: s.name, docs: s.docs} }

// Text returns the source, without any byte order mark or #! line.
func (s *Script) Text() string { return s.text }

// Doc returns the --- comment above a line, without its dashes.
func (s *Script) Doc(line int) string { return s.docs[line] }

// Column returns the column of the nth occurrence of an identifier on a line, or 1 if none.
func (s *Script) Column(name string, line, nth int) int {
	if s.columns == nil { // build an index, since a script may have a finding at every token
		s.columns = map[nameOnLine][]int{}
		for _, t := range s.tokens {
			if t.Type == parse.TIdent {
				at := nameOnLine{t.Str, t.Pos.Line}
				s.columns[at] = append(s.columns[at], t.Pos.Column)
			}
		}
	}
	if l := s.columns[nameOnLine{name, line}]; nth < len(l) {
		return l[nth]
	}
	return 1
}

// A nameOnLine is an identifier and the number of a line on which it appears.
type nameOnLine struct {
	name string
	line int
}
