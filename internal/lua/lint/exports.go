package lint

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
	syntax "github.com/yuin/gopher-lua/parse"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/luafsm"
)

// An export is a module, or a value inside it.
type export struct {
	module string
	path   []string
	// certain is false if a variable through which it was reached may be hidden by another
	// of the same name.
	certain bool
}

// brokenModuleCalls finds calls such as money.format(...) to functions that a module lacks,
// operations on constants that it lacks, and other uses of the fields that it loses. It follows
// nested tables, and variables that are declared as in
// local money = require("money") or local format = money.format.
//
// absent has the other reads of fields that a module lacks, if s has changed. They yield nil,
// which is taken to be intended if s tests the field anywhere, or if the module names it.
func brokenModuleCalls(t *luafsm.Trial, s command.Script, changed bool) (found, absent []luafsm.Finding) {
	tokens := tokenList(luacode.Tokens(strings.TrimPrefix(s.Source, "\ufeff")))
	// Another variable of the same name may hide one, unless the name appears only once
	// without being indexed or called.
	bare := map[string]int{}
	for i, token := range tokens {
		if token.Type == syntax.TIdent && !tokens.is(i-1, '.', ':') && !tokens.is(i+1, '.', ':') && !tokens.beginsArguments(i+1) {
			bare[token.Str]++
		}
	}
	usedFields := sync.OnceValue(func() map[moduleField]bool { return moduleFieldsUsed(walked(s)) })
	declared := tokens.declarations()
	variables := map[string]export{}
	optional := map[string]bool{}  // the fields whose presence the script has tested
	explained := map[string]bool{} // the fields that don't belong in absent
	guarded := map[string]bool{}   // the fields that the script has set, or whose type it has tested
	type read struct {
		export
		finding luafsm.Finding
	}
	var reads []read
	for i := range tokens {
		e, end := tokens.exportAt(i, variables)
		if e.module == "" {
			continue
		}
		if tokens.is(end, '=') {
			explained[e.key()], guarded[e.key()] = true, true
			continue
		}
		e.certain = e.certain || len(e.path) > 0 && usedFields()[moduleField{e.module + ".lua", e.path[0]}]
		name := declared[i]
		if name == "" && len(e.path) == 0 && tokens.is(i-1, '=') && tokens.is(i-2, syntax.TIdent) && !tokens.is(i-3, '.', ',') {
			name = tokens[i-2].Str
		}
		declares := name != "" && (tokens.endsStatement(end) || declared[i] != "" && tokens.is(end, ','))
		if declares {
			variables[name] = export{e.module, e.path, e.certain && bare[name] == 1}
		}
		script, called := e.module+".lua", tokens.beginsArguments(end)
		operand := !called && (tokens.is(i-1, operators...) || tokens.is(end, operators...))
		if outer, lost := e.lostOuter(t); lost && !optional[outer.key()] && !guarded[outer.key()] {
			found, explained[e.key()] = append(found, e.missing(s, tokens[end-1].Pos, called)), true
			continue
		}
		if now, known := t.After.Export(script, e.path); !known {
			continue
		} else if now != lua.LTNil {
			// A module may have false in place of an optional function.
			if tokens.asksType(i) || now == lua.LTBool && (tokens.tests(i, end) || tokens.is(i-1, syntax.TNot)) {
				guarded[e.key()] = true
			}
			if text := e.wrongType(t, now, called, operand, changed); text != "" && !guarded[e.key()] {
				found = append(found, luafsm.Finding{File: s.Name, Line: tokens[end-1].Pos.Line, Col: tokens[end-1].Pos.Column, Text: text})
			}
			continue
		}
		was, _ := t.Before.Export(script, e.path)
		key := e.key()
		if tokens.tests(i, end) {
			optional[key] = true
		}
		f := e.missing(s, tokens[end-1].Pos, called || was == lua.LTFunction)
		needed := called || operand || tokens.is(end, '[')
		switch {
		case !declares && (called || !optional[key]) && (was != lua.LTNil || needed && changed && e.certain):
			found, explained[key] = append(found, f), true
		case optional[key] || tokens.is(i-1, syntax.TNot) || tokens.asksType(i):
			explained[key] = true
		case changed && e.certain && len(reads) <= findingsMax:
			reads = append(reads, read{e, f})
		}
	}
	for _, r := range reads {
		if !explained[r.key()] && !r.namedIn(t.After.Scripts()) {
			absent = append(absent, r.finding)
		}
	}
	return found, absent
}

// missingOwnFields finds the uses in the module s of fields that its own table lacks. It accepts a
// field that the module sets anywhere, or tests first.
func missingOwnFields(t *luafsm.Trial, s command.Script) (found []luafsm.Finding) {
	if kind, _ := t.After.Export(s.Name, nil); kind != lua.LTTable {
		return nil
	}
	c := walked(s)
	if c == nil {
		return nil
	}
	table, ok := c.returned().(*ast.IdentExpr)
	if !ok {
		return nil
	}
	tokens := tokenList(luacode.Tokens(strings.TrimPrefix(s.Source, "\ufeff")))
	variables := map[string]export{table.Value: {module: strings.TrimSuffix(s.Name, ".lua")}}
	used := moduleFieldsUsed(c)
	tested := map[string]bool{}
	for i, token := range tokens {
		e, end := tokens.exportAt(i, variables)
		if token.Str != table.Value || len(e.path) == 0 || !used[moduleField{s.Name, e.path[0]}] || c.moduleSets[e.path[0]] {
			continue
		}
		name := e.path[0]
		if tokens.tests(i, end) || tokens.asksType(i) || tokens.is(i-1, syntax.TNot) && !tokens.beginsArguments(end) {
			tested[name] = true
		}
		if kind, known := t.After.Export(s.Name, e.path[:1]); known && kind == lua.LTNil && !tested[name] {
			at := tokens[i+2].Pos
			found = append(found, luafsm.Finding{File: s.Name, Line: at.Line, Col: at.Column, Text: fmt.Sprintf("module %s has no field '%s'", e.module, name)})
		}
	}
	return found
}

// noteModuleSet records an assignment to a field, unless the table is evidently not the script's own.
func (c *checker) noteModuleSet(table ast.Expr, field string) {
	if id, ok := table.(*ast.IdentExpr); ok {
		if l := c.find(id.Value); l != nil && l.constructed && !(l.fn.chunk && c.isReturned(l.name)) {
			return
		}
	}
	c.moduleSets[field] = true
}

// moduleFieldsUsed returns the fields of modules that a script's functions use. Unlike a search of
// the tokens, it respects a variable that hides a module. The checker may be nil.
func moduleFieldsUsed(c *checker) map[moduleField]bool {
	used := map[moduleField]bool{}
	if c == nil {
		return used
	}
	for _, fn := range c.bodies {
		for _, field := range fn.uses {
			used[field] = true
		}
	}
	return used
}

// missing returns the finding that e does not exist.
func (e export) missing(s command.Script, at ast.Position, isFunction bool) luafsm.Finding {
	what := "field"
	if isFunction {
		what = "function"
	}
	text := fmt.Sprintf("module %s has no %s '%s'", e.module, what, strings.Join(e.path, "."))
	return luafsm.Finding{File: s.Name, Line: at.Line, Col: at.Column, Text: text}
}

// lostOuter returns the table or string on the path to e that the deploy removes or gives another type.
func (e export) lostOuter(t *luafsm.Trial) (outer export, lost bool) {
	for n := 1; n < len(e.path); n++ {
		was, _ := t.Before.Export(e.module+".lua", e.path[:n])
		now, known := t.After.Export(e.module+".lua", e.path[:n])
		if known && now != was && now != lua.LTTable && (was == lua.LTTable || was == lua.LTString) {
			return export{module: e.module, path: e.path[:n]}, true
		}
	}
	return export{}, false
}

// wrongType explains why e, which has the type now after the deploy, can't be called or be an
// operand any more. It returns "" if it can, or if the use was wrong before and is not new.
func (e export) wrongType(t *luafsm.Trial, now lua.LValueType, called, operand, changed bool) string {
	script := e.module + ".lua"
	name := strings.Join(append([]string{e.module}, e.path...), ".")
	if len(e.path) == 0 {
		name = "module " + name
	}
	was, _ := t.Before.Export(script, e.path)
	switch isNew := changed && e.certain; {
	case called && !t.After.Callable(script, e.path) && (isNew || t.Before.Callable(script, e.path)):
		return fmt.Sprintf("%s is a %s, which can't be called", name, now)
	case operand && now == lua.LTFunction && (isNew || was != lua.LTNil && was != lua.LTFunction):
		return name + " is a function, which can't be an operand"
	}
	return ""
}

// key identifies e among the exports of all modules.
func (e export) key() string { return e.module + " " + strings.Join(e.path, ".") }

// namedIn reports whether e's module, which is one of the scripts, has the name of e's last field
// anywhere in its code. The module may then set the field to nil, or set it later.
func (e export) namedIn(scripts []command.Script) bool {
	at := slices.IndexFunc(scripts, named(e.module+".lua"))
	if at < 0 || len(e.path) == 0 {
		return true
	}
	tokens := luacode.Tokens(strings.TrimPrefix(scripts[at].Source, "\ufeff"))
	return slices.ContainsFunc(tokens, func(t ast.Token) bool { return t.Str == e.path[len(e.path)-1] })
}

type tokenList []ast.Token

func (l tokenList) is(i int, types ...int) bool {
	return i >= 0 && i < len(l) && slices.Contains(types, l[i].Type)
}

// isVariable reports whether token i is the variable with this name, and not a field or a string.
func (l tokenList) isVariable(i int, name string) bool {
	return l.is(i, syntax.TIdent) && l[i].Str == name && !l.is(i-1, '.', ':')
}

func (l tokenList) beginsArguments(i int) bool { return l.is(i, '(', '{', syntax.TString) }

// operators are those that fail on nil.
var operators = []int{'+', '-', '*', '/', '%', '^', '#', '<', '>', syntax.TLte, syntax.TGte, syntax.T2Comma}

// tests reports whether the code only asks if the expression from token i up to end is nil.
func (l tokenList) tests(i, end int) bool {
	switch {
	case l.is(i-1, operators...):
		return false
	case l.is(i-1, syntax.TEqeq, syntax.TNeq):
		return l.is(i-2, syntax.TNil)
	case l.is(end, syntax.TEqeq, syntax.TNeq):
		return l.is(end+1, syntax.TNil)
	}
	return l.is(end, syntax.TAnd, syntax.TOr, syntax.TThen)
}

// asksType reports whether the expression at token i is the argument of type.
func (l tokenList) asksType(i int) bool {
	return i >= 2 && l[i-2].Str == "type" && l.is(i-1, '(')
}

// endsStatement reports whether the expression before token i is the end of its statement.
func (l tokenList) endsStatement(i int) bool {
	return i >= len(l) || l.is(i, ';', syntax.EOF, syntax.TIdent, syntax.TLocal, syntax.TFunction, syntax.TReturn,
		syntax.TIf, syntax.TElse, syntax.TElseIf, syntax.TFor, syntax.TWhile, syntax.TRepeat, syntax.TDo, syntax.TEnd)
}

// declarations maps the first token of each value in a local statement to its variable.
func (l tokenList) declarations() map[int]string {
	declared := map[int]string{}
	for i := range l {
		if !l.is(i, syntax.TLocal) {
			continue
		}
		var names []string
		next := i
		for more := true; more && l.is(next+1, syntax.TIdent); more = l.is(next, ',') {
			names, next = append(names, l[next+1].Str), next+2
		}
		if !l.is(next, '=') {
			continue
		}
		for _, name := range names {
			declared[next+1] = name
			if next = l.afterOperand(next + 1); !l.is(next, ',') {
				break
			}
		}
	}
	return declared
}

// afterOperand returns the index of the token after a literal, a table constructor or a variable
// that starts at token i, including the fields, indexes and arguments that follow it.
func (l tokenList) afterOperand(i int) int {
	if !l.is(i, '(', '{') {
		i++
	}
	for depth := 0; i < len(l); i++ {
		switch {
		case l.is(i, '(', '{', '['):
			depth++
		case depth > 0 && l.is(i, ')', '}', ']'):
			depth--
		case depth > 0, l.is(i, syntax.TString):
		case l.is(i, '.', ':'):
			i++
		default:
			return i
		}
	}
	return i
}

// exportAt reads a call of require or one of the variables at token i, and the fields after
// it. It also returns the index of the next token. The export is zero if there is neither.
func (l tokenList) exportAt(i int, variables map[string]export) (e export, end int) {
	switch {
	case !l.is(i, syntax.TIdent) || l.is(i-1, '.', ':'):
		return export{}, i
	case l[i].Str == "require" && l.is(i+1, syntax.TString):
		e, end = export{module: l[i+1].Str, certain: true}, i+2
	case l[i].Str == "require" && l.is(i+1, '(') && l.is(i+2, syntax.TString) && l.is(i+3, ')'):
		e, end = export{module: l[i+2].Str, certain: true}, i+4
	default:
		e, end = variables[l[i].Str], i+1
	}
	for {
		switch {
		case l.is(end, '.', ':') && l.is(end+1, syntax.TIdent):
			e.path, end = append(slices.Clip(e.path), l[end+1].Str), end+2
		case l.is(end, '[') && l.is(end+1, syntax.TString) && l.is(end+2, ']'):
			e.path, end = append(slices.Clip(e.path), l[end+1].Str), end+3
		default:
			return e, end
		}
	}
}
