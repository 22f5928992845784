package shell

import (
	"context"
	"slices"
	"strings"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/catalog"
	"github.com/syncsh/syncsh/internal/cli/scan"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lazyregexp"
	"github.com/syncsh/syncsh/internal/lua/lualib"
	"github.com/syncsh/syncsh/internal/lua/luatoken"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/wire"
)

// CompleteTimeout bounds how long Tab completion waits for the cluster, so that the prompt
// stays responsive. Tests raise it.
var CompleteTimeout = 500 * time.Millisecond

// keyTablesMax limits how many of an object's tables are queried during key completion.
const keyTablesMax = 8

// lastName matches the dotted name at the end of the text before the cursor.
var lastName = lazyregexp.New(`(?:[A-Za-z_][A-Za-z0-9_]*[.:])*[A-Za-z0-9_]*$`)

// A Completer suggests completions for an unfinished input.
type Completer struct {
	Session *Session
	Cluster Cluster
}

// Source returns stale reads that don't wait for running Lua code. It can't close a cursor.
func (c Completer) Source(ctx context.Context) scan.Source {
	return scan.Source{Query: func(query []byte, _ bool) (command.Result, error) {
		return c.Cluster.Exec(ctx, wire.OpQuery, wire.Stale, query)
	}}
}

// Candidates returns the last word of the text before the cursor and its completions.
func (c Completer) Candidates(before string) (word string, out []string) {
	switch last := lastToken(before); {
	case last.Kind == luatoken.String && last.Open:
		word = last.Text[1:]
		return word, c.keys(strings.TrimSuffix(before, last.Text), word, last.Text[:1])
	case last.Kind == luatoken.Comment || last.Open:
		return "", nil
	}
	if trimmed := strings.TrimLeft(before, " "); strings.HasPrefix(trimmed, "?") {
		trimmed = strings.TrimLeft(trimmed, "?")
		out = append(c.Session.Description().ObjectNames(), namesOf(c.Session.builtins)...)
		if name, _, ok := strings.Cut(trimmed, "."); ok {
			o, _ := c.Session.Object(name)
			for _, m := range o.Methods {
				out = append(out, name+"."+m.Name)
			}
		}
		return trimmed, out
	}
	name := lastName.FindString(before)
	at := strings.LastIndexAny(name, ".:")
	if luatext.CodeOf(strings.TrimSuffix(before, name)).EndsWithSeparator() { // the name continues an expression such as t[1] or f()
		word = name[at+1:]
		return word, c.fieldsAfter(luatext.CodeOf(strings.TrimSuffix(before, word)), word)
	}
	if at < 0 {
		if _, _, ok := OpenCall(c.Session.Description(), before); ok && name == "" { // offer keys rather than every global
			for _, key := range c.keys(before, "", `"`) {
				out = append(out, `"`+key)
			}
			return name, out
		}
		return name, append(c.names(), Keywords()...)
	}
	word, sep := name[at+1:], name[at]
	path := strings.FieldsFunc(name[:at], func(r rune) bool { return r == '.' || r == ':' })
	if len(path) == 0 {
		return word, nil
	}
	o, ok := c.Session.Object(path[0])
	if !ok {
		return word, c.variableFields(path[0], stringKeys(path[1:]))
	}
	async := len(path) == 2 && path[1] == "async"
	switch {
	case sep == ':' && (len(path) == 1 || async):
		for _, m := range o.Methods {
			out = append(out, m.Name+"(")
		}
	case sep == '.' && !async:
		out = c.stateFields(path[0], stringKeys(path[1:]), word)
		if len(path) == 1 {
			out = append(out, "async")
		}
	}
	return word, out
}

// fieldsAfter returns the fields of the value before the separator that code ends with. It runs no code,
// so it knows only the values at paths with constant keys.
func (c Completer) fieldsAfter(code luatext.Code, word string) []string {
	if !code.EndsWith(".") {
		return nil
	}
	root, keys, ok := lastPath(code.Before(len(code.Tokens) - 1))
	if !ok {
		return nil
	}
	if _, isObject := c.Session.Object(root); isObject {
		return c.stateFields(root, keys, word)
	}
	return c.variableFields(root, keys)
}

// lastPath returns the path that code ends with, if it begins with an object or a variable.
func lastPath(code luatext.Code) (root string, keys []lua.LValue, ok bool) {
	rest, head, keys, ok := code.CutPath()
	return head.Text, keys, ok && head.Kind == luatoken.Word && !rest.EndsWithSeparator()
}

// lastToken returns the token that ends at the cursor.
func lastToken(before string) (last luatoken.Token) {
	for _, token := range luatoken.All(before) {
		last = token
	}
	return last
}

// keys completes a string literal with keys from the state, and appends the closing quote.
// The keys come from the table being indexed or, in a method call, from the object's
// tables.
func (c Completer) keys(before, word, quote string) (out []string) {
	ctx, cancel := context.WithTimeout(context.Background(), CompleteTimeout)
	defer cancel()
	var object string
	var paths [][]lua.LValue
	if table, indexed := strings.CutSuffix(strings.TrimRight(before, " "), "["); indexed {
		if root, keys, ok := lastPath(luatext.CodeOf(table)); ok {
			object = root
			paths = append(paths, keys)
		}
	} else if called, _, ok := OpenCall(c.Session.Description(), before); ok {
		object = called
		fields, _ := keysAt(ctx, c.Cluster, object, nil, "") // on error, offer nothing
		for _, field := range fields[:min(len(fields), keyTablesMax)] {
			paths = append(paths, []lua.LValue{lua.LString(field)})
		}
	}
	if _, ok := c.Session.Object(object); !ok {
		return nil
	}
	for _, path := range paths {
		keys, _ := keysAt(ctx, c.Cluster, object, path, word) // on error, offer nothing
		for _, key := range keys {
			if !strings.ContainsAny(key, "\\\"'") && key == luatext.Harmless(key) {
				out = append(out, key+quote)
			}
		}
	}
	return out
}

// names returns the globals of client code.
func (c Completer) names() []string {
	ctx, cancel := context.WithTimeout(context.Background(), CompleteTimeout)
	defer cancel()
	return c.Session.Names(ctx)
}

// variableFields returns the field names at a path in a variable.
func (c Completer) variableFields(variable string, path []lua.LValue) []string {
	ctx, cancel := context.WithTimeout(context.Background(), CompleteTimeout)
	defer cancel()
	return c.Session.collectNames(ctx, func() []string { return namesIn(c.Session.variable(variable), path) })
}

// stateFields returns the field names at a path in an object's state. word is a prefix to match.
func (c Completer) stateFields(object string, path []lua.LValue, word string) []string {
	ctx, cancel := context.WithTimeout(context.Background(), CompleteTimeout)
	defer cancel()
	names, _ := keysAt(ctx, c.Cluster, object, path, word) // on error, offer nothing
	return slices.DeleteFunc(names, func(name string) bool { return !lualib.IsName(name) })
}

// Hint returns the signature and summary of the innermost open call in an unfinished input,
// or "" if it is not a method call.
func Hint(d *command.Description, before string) string {
	object, m, ok := OpenCall(d, before)
	if !ok {
		return ""
	}
	first, _, _ := strings.Cut(signature.Text(m.Doc), "\n")
	return strings.TrimSpace(Signature(object, m) + "  " + first)
}

// nameBytesMax bounds how far OpenCall looks back for an object:method name.
const nameBytesMax = 200

// OpenCall finds the innermost unclosed call in the text before the cursor. ok reports
// whether that is a method call on a cluster object.
func OpenCall(d *command.Description, before string) (object string, m command.Method, ok bool) {
	if last := lastToken(before); last.Kind == luatoken.Comment || (last.Kind == luatoken.LongComment && last.Open) {
		return "", m, false
	}
	var stack []string // the name before each open bracket, if any
	for at, token := range luatoken.All(before) {
		switch token.Text {
		case "(":
			stack = append(stack, lastName.FindString(before[max(at-nameBytesMax, 0):at]))
		case "{", "[":
			stack = append(stack, "")
		case ")", "}", "]":
			stack = stack[:max(len(stack)-1, 0)]
		}
	}
	for i := len(stack) - 1; i >= 0; i-- {
		if name := stack[i]; name != "" {
			object, method, _ := strings.Cut(strings.Replace(name, ".async:", ":", 1), ":")
			m, err := catalog.FindMethod(d, object, method)
			return object, m, err == nil
		}
	}
	return "", m, false
}
