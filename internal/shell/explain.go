package shell

import (
	"context"
	"fmt"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
	"github.com/yuin/gopher-lua/parse"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/jsonvalue"
	"github.com/syncsh/syncsh/internal/lazyregexp"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/wire"
)

// nameExplain is the name of the hidden Lua global that a compiled .explain command calls.
const nameExplain = "\x00explain"

var errNoCall = &clierr.UsageError{Text: ".explain requires a single method call, such as '.explain counter:inc(5)'"}

// asUser matches "as USER call". It allows leading blank lines, which the .explain command
// adds to keep line numbers correct.
var asUser = lazyregexp.New(`(?s)^(\n*)as\s+([\w.-]+)\s+(.*)`)

// Explain dry-runs a call of the form object:method(args) and prints its effects. With the
// prefix "as USER", the call runs as that user.
func (s *Session) Explain(ctx context.Context, name, src string) error {
	return s.explain(ctx, name, src, nil)
}

// explain implements Explain or, given options, Trace.
func (s *Session) explain(ctx context.Context, name, src string, trace *command.TraceOptions) error {
	proto, err := s.compileExplain(src, name)
	if err != nil {
		return err
	}
	return s.do(ctx, func(t *task) error {
		s.Review(name, 1, src)
		t.dryRun = true
		t.tracing = trace
		defer func() { t.dryRun = false }()
		_, err := s.callProto(t, proto)
		return err
	})
}

// mayChange returns an error if the running task is evaluating the arguments of .explain,
// where the named call would really be committed.
func (s *Session) mayChange(call string) error {
	if !s.sched.current.dryRun {
		return nil
	}
	return fmt.Errorf("the arguments of %s may only read, but %s could change the state; pass a value instead", s.dryRunCommand(), call)
}

// compileExplain compiles object:method(args) to explain(object, "method", "user", args).
func (s *Session) compileExplain(src, name string) (*lua.FunctionProto, error) {
	user := &ast.StringExpr{}
	if m := asUser.FindStringSubmatch(src); m != nil {
		user.Value, src = m[2], m[1]+m[3]
	}
	ret := luatext.ParseExpression(src)
	if ret == nil {
		return nil, errNoCall
	}
	call, ok := ret.Exprs[0].(*ast.FuncCallExpr)
	if !ok || call.Receiver == nil {
		return nil, errNoCall
	}
	fn, method := &ast.IdentExpr{Value: nameExplain}, &ast.StringExpr{Value: call.Method}
	call.Func, call.Args = fn, append([]ast.Expr{call.Receiver, method, user}, call.Args...)
	call.Receiver, call.Method = nil, ""
	for _, n := range []ast.PositionHolder{fn, method, user} {
		n.SetLine(call.Line())
		n.SetLastLine(call.LastLine())
	}
	tokens := append([]ast.Token{{Type: parse.TIdent, Str: nameExplain}}, luacode.Tokens(src)...) // add a token for the inserted function name
	return s.compileInScope([]ast.Stmt{ret}, tokens, name, true)
}

// luaExplain implements explain(object, method, user, ...), the compiled form of .explain.
func (s *Session) luaExplain(l *lua.LState) int {
	p := proxyIn(l.Get(1))
	if p == nil || p.async {
		l.RaiseError("%s requires a cluster object, not %s", s.dryRunCommand(), luastd.WithArticle(luatext.TypeName(l.Get(1))))
	}
	object, method := p.name, l.CheckString(2)
	m, err := s.findMethod(object, method)
	if err == nil && m.Kind == command.Local {
		err = fmt.Errorf("%s:%s is a local method and runs in the client; use %s on the calls that it makes", object, method, s.dryRunCommand())
	}
	var encoded []byte
	if err == nil {
		encoded, err = luatext.EncodeArgs(s.sched.current.ctx, Args(l, 4))
	}
	s.must(l, err)
	query := command.AppendExplain(nil, object, method, encoded)
	if user := l.CheckString(3); user != "" {
		query = command.AppendExplainAs(nil, user, object, method, encoded)
	}
	if o := s.sched.current.tracing; o != nil {
		s.trace(l, *o, query)
		return 0
	}
	r, err := s.request(l, wire.OpQuery, s.mode(), query)
	s.must(l, err)
	x, err := luatext.DecodeExplanation(r)
	if err != nil {
		s.Raise(l, fmt.Errorf("invalid response from the cluster: %w", err))
	}
	if s.JSON.Load() {
		jsonvalue.WriteLine(s, x) // write errors are ignored, as in writeLine
	} else {
		s.writeLine(s.explanationText(x))
	}
	return 0
}
