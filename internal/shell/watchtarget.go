package shell

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/lint"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/internal/shell/luatable"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

// watchKeys returns the options for watching a path given as an object and a list of keys.
func watchKeys(ctx context.Context, object lua.LValue, keys *lua.LTable) (o client.WatchOptions, err error) {
	p := proxyIn(object)
	if p == nil {
		return o, errors.New("when 'path' is a list of keys, 'object' must be a cluster object")
	}
	o.Object = p.name
	var path []lua.LValue
	for i := 1; i <= luatable.Len(keys); i++ {
		path = append(path, luatable.Item(keys, i))
	}
	if luatable.Size(keys) != len(path) { // ignoring the others would watch another path
		return o, errors.New("'path' must be a list of keys, without names or gaps")
	}
	o.Path, err = luatext.GoValuesContext(ctx, path)
	return o, err
}

// isQuery reports whether text has the form of a method call, such as box:mine(1).
func isQuery(text string) bool { return methodCall(text) != nil }

// methodCall parses text as a call of an object's method. It returns nil for anything else.
func methodCall(text string) *ast.FuncCallExpr {
	ret := luatext.ParseExpression(text)
	if ret == nil || !strings.HasSuffix(strings.TrimSpace(text), ")") {
		return nil
	}
	call, ok := ret.Exprs[0].(*ast.FuncCallExpr)
	if !ok {
		return nil
	}
	if _, named := call.Receiver.(*ast.IdentExpr); !named {
		return nil
	}
	return call
}

// watchQuery returns the options for watching a query written in Lua syntax.
func watchQuery(text string) (o client.WatchOptions, err error) {
	call := methodCall(text)
	if call == nil {
		return o, &clierr.UsageError{Text: fmt.Sprintf(`'%s' is not a query; use Lua syntax, such as box:mine() or kv:get("colour")`, text)}
	}
	o.Object, o.Method = call.Receiver.(*ast.IdentExpr).Value, call.Method
	args := make([]lua.LValue, len(call.Args))
	for i, e := range call.Args {
		var ok bool
		if args[i], ok = luatext.Literal(e, 0); !ok {
			return o, &clierr.UsageError{Text: fmt.Sprintf(`argument %d of '%s' is not a constant, such as 3, "text" or {a = 1}`, i+1, text)}
		}
	}
	// The compiler rejects integers that would lose precision.
	if _, err := luacode.Compile([]ast.Stmt{&ast.ReturnStmt{Exprs: call.Args}}, nil, "argument", sessionDialect); err != nil {
		return o, &clierr.UsageError{Text: err.(*luacode.Error).Text}
	}
	o.Args, err = luatext.GoValues(args)
	return o, err
}

// WatchTarget returns the options for watching a path or a query written in Lua syntax.
func WatchTarget(text string) (client.WatchOptions, error) {
	if _, _, err := luatext.ParsePath(text); err != nil && strings.ContainsAny(text, ":(") {
		return watchQuery(text)
	}
	return luatext.WatchPlace(text)
}

// watchMethod returns the options for watching a query given as an object, the name of a
// method and a list of arguments.
func watchMethod(ctx context.Context, object lua.LValue, method string, args lua.LValue) (o client.WatchOptions, err error) {
	p := proxyIn(object)
	if p == nil {
		return o, errors.New("'object' must be a cluster object")
	}
	if method == "" {
		return o, errors.New("'query' must not be empty")
	}
	o.Object, o.Method = p.name, method
	if args == lua.LNil {
		return o, nil
	}
	list, ok := args.(*lua.LTable)
	if !ok {
		return o, errors.New("'args' must be a list, not " + luastd.WithArticle(luatext.TypeName(args)))
	}
	var values []lua.LValue
	for k, v := range luatable.Pairs(list) {
		n, _ := k.(lua.LNumber)
		i := int(n)
		if i < 1 || i > queryArgsMax || lua.LNumber(i) != n {
			return o, fmt.Errorf("'args' must be a list of at most %d values", queryArgsMax)
		}
		for len(values) < i {
			values = append(values, lua.LNil)
		}
		values[i-1] = v
	}
	o.Args, err = luatext.GoValuesContext(ctx, values)
	return o, err
}

// queryArgsMax limits the arguments of a live query.
const queryArgsMax = 250

// A watchTarget is what the first argument of the Lua function "watch" describes.
type watchTarget struct {
	client.WatchOptions
	signals []string       // topics to watch instead, if the user may not watch the path
	onError *lua.LFunction // receives the errors that a live query raises
}

// checkWatchTarget parses the first argument of the Lua function "watch": an object, a string
// or a table of options.
func (s *Session) checkWatchTarget(l *lua.LState) (t watchTarget) {
	var err error
	switch v := l.Get(1).(type) {
	case *lua.LUserData:
		t.Object = checkProxy(l).name
	case lua.LString:
		t.WatchOptions, err = s.watchString(l, string(v))
	case *lua.LTable:
		t, err = s.watchTable(l, v)
	default:
		err = errors.New(`expected an object, "object.path", "object:query()" or a topic`)
	}
	if err != nil {
		l.ArgError(1, err.Error())
	}
	return t
}

// watchString interprets a string. It is a query if it is a method call, a path if it starts
// with an object's name, and a topic otherwise.
func (s *Session) watchString(l *lua.LState, text string) (client.WatchOptions, error) {
	if isQuery(text) {
		s.checkEscapes(l, text)
		return watchQuery(text)
	}
	name, _, err := luatext.ParsePath(text)
	if _, known := s.Object(name); err == nil && !known {
		s.must(l, s.lookUp(l, name))
	}
	if _, known := s.Object(name); err == nil && known {
		s.checkEscapes(l, text)
		return luatext.WatchPlace(text)
	}
	return client.WatchOptions{Topic: text}, nil
}

// checkEscapes warns of the escapes that Lua 5.1 lacks in the text of a path or query.
func (s *Session) checkEscapes(l *lua.LState, text string) {
	for _, f := range lint.EscapesIn(text) {
		s.Report(CallerOf(l).Diagnostic(diag.UnknownEscape, "watch: %s", f.Text).AsWarning())
	}
}

// watchTable interprets a table of options.
func (s *Session) watchTable(l *lua.LState, v *lua.LTable) (t watchTarget, err error) {
	object := v.RawGetString("object")
	topic := v.RawGetString("topic")
	path := v.RawGetString("path")
	query := v.RawGetString("query")
	given := slices.DeleteFunc([]lua.LValue{topic, path, query}, func(v lua.LValue) bool { return v == lua.LNil })
	expected := errors.New("expected a table with one of 'topic', 'path' and 'query'")
	ignored := func(option, unless string) {
		if v.RawGetString(option) != lua.LNil {
			s.warn(l, diag.IgnoredArgument, "watch: option %q is ignored unless %s", option, unless)
		}
	}
	switch {
	case len(given) != 1:
		err = expected
	case topic.Type() == lua.LTString:
		t.Topic = topic.String()
	case path.Type() == lua.LTString:
		s.checkEscapes(l, path.String())
		t.WatchOptions, err = luatext.WatchPlace(path.String())
	case path.Type() == lua.LTTable:
		t.WatchOptions, err = watchKeys(s.sched.current.ctx, object, path.(*lua.LTable))
	case query.Type() == lua.LTString && object == lua.LNil:
		s.checkEscapes(l, query.String())
		t.WatchOptions, err = watchQuery(query.String())
	case query.Type() == lua.LTString:
		t.WatchOptions, err = watchMethod(s.sched.current.ctx, object, query.String(), v.RawGetString("args"))
	default:
		err = expected
	}
	if err != nil {
		return t, err
	}
	if path.Type() != lua.LTTable && query == lua.LNil {
		ignored("object", `"path" is a list of keys`)
	}
	if query == lua.LNil || object == lua.LNil {
		ignored("args", `both "object" and "query" are given`)
	}
	if query == lua.LNil {
		ignored("on_error", `"query" is given`)
	} else {
		t.onError, _ = v.RawGetString("on_error").(*lua.LFunction)
	}
	if path == lua.LNil || l.Get(2) != lua.LNil {
		ignored("signals", `"path" is given and there is no callback`)
	} else if t.signals, err = topicList(v.RawGetString("signals")); err != nil {
		return t, err
	}
	err = t.resumeFrom(v.RawGetString("from"))
	if t.Resume && topic == lua.LNil {
		return t, errors.New(`option "from" replays only the events of a topic, so remove it; a path or a query starts with its current value`)
	}
	return t, err
}

// topicList returns the topics of the option "signals".
func topicList(v lua.LValue) (topics []string, err error) {
	if v == lua.LNil {
		return nil, nil
	}
	bad := errors.New("'signals' must be a list of topics")
	list, ok := v.(*lua.LTable)
	if !ok || luatable.Len(list) == 0 {
		return nil, bad
	}
	for i := 1; i <= luatable.Len(list); i++ {
		topic, ok := luatable.Item(list, i).(lua.LString)
		if !ok || topic == "" || topic == client.TopicAll {
			return nil, bad
		}
		topics = append(topics, string(topic))
	}
	return topics, nil
}

// resumeFrom applies the option "from".
func (t *watchTarget) resumeFrom(given lua.LValue) error {
	if !lua.LVAsBool(given) {
		return nil
	}
	from, ok := given.(lua.LNumber)
	if !ok { // starting at the end instead would lose events
		return errors.New("'from' must be a number, not " + luastd.WithArticle(luatext.TypeName(given)))
	}
	if !(from >= 0 && from <= 1<<53) {
		return errors.New("'from' must be a non-negative log index")
	}
	t.Resume, t.From = true, uint64(from)
	return nil
}
