package shell

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/lazyregexp"
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/internal/shell/dialect"
	"github.com/syncsh/syncsh/internal/shell/luatable"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

// A localScript is a deployed script that the client has loaded to run its local methods.
type localScript struct {
	source  string
	objects map[string]*lua.LTable // object definitions, by name
	modules []command.Script       // the deployed modules that it required
}

// current reports whether the script and its modules still match the deployed versions.
func (ls *localScript) current(source string, d *command.Description) bool {
	return ls != nil && ls.source == source && !slices.ContainsFunc(ls.modules, func(m command.Script) bool { return !slices.Contains(d.Scripts, m) })
}

func (s *Session) invokeLocal(l *lua.LState, name, method string, args []lua.LValue) int {
	f, err := s.localMethod(l, name, method)
	s.must(l, err)
	return dialect.ReturnCall(l, f, append([]lua.LValue{s.proxyOf(name)}, args...)...)
}

// localMethod returns the function of a local method. It loads the method's script first if
// that script is new or has changed.
func (s *Session) localMethod(l *lua.LState, name, method string) (*lua.LFunction, error) {
	d, err := s.about(l, name)
	if err != nil {
		return nil, err
	}
	o, _ := d.Object(name)
	deployed, err := deploy.MethodScript(d, name)
	if err != nil {
		return nil, err
	}
	script := s.scripts[deployed.Name]
	if !script.current(deployed.Source, s.Description()) {
		if script, err = s.loadScript(l, deployed); err != nil {
			return nil, err
		}
		s.scripts[deployed.Name] = script
	}
	if t := script.objects[cmp.Or(o.Prototype, o.Name)]; t != nil {
		if f, ok := t.RawGetString(method).(*lua.LFunction); ok {
			return f, nil
		}
	}
	return nil, notFound("when loaded in the client, %s does not define the local method '%s' of %s", deployed.Name, method, name)
}

var localDefinition = lazyregexp.New(`function\s+(\w+)\s*:\s*(\w+)`)

// asReplicated returns a hint for a local method that tries to change state. The hint shows
// how to declare the method as replicated. It is "" if no local method is running.
func (s *Session) asReplicated(l *lua.LState) string {
	const levelsMax = 100 // GetStack takes time proportional to the level
	for level := 1; level < levelsMax; level++ {
		dbg, ok := l.GetStack(level)
		if !ok {
			break
		}
		v, err := l.GetInfo("f", dbg, lua.LNil)
		f, ok := v.(*lua.LFunction)
		if err != nil || !ok || f.IsG || s.scripts[f.Proto.SourceName] == nil {
			continue
		}
		line, _, _ := strings.Cut(luatext.TextAt(s.scripts[f.Proto.SourceName].source, f.Proto.LineDefined, 1), "\n")
		if m := localDefinition.FindStringSubmatch(line); m != nil {
			return fmt.Sprintf("write function %s.replicated:%s(...)", m[1], m[2])
		}
	}
	return ""
}

// loadScript runs a deployed script as client code to collect its local methods. The script
// gets its own table of globals.
func (s *Session) loadScript(l *lua.LState, sc command.Script) (*localScript, error) {
	proto, err := CompileScript(sc.Name, sc.Source)
	if err != nil {
		return nil, err
	}
	out := &localScript{source: sc.Source, objects: map[string]*lua.LTable{}}
	env, mt := l.NewTable(), l.NewTable()
	mt.RawSetString("__index", l.G.Global)
	env.Metatable = mt
	loading := true
	defer func() { loading = false }()
	env.RawSetString("object", l.NewFunction(func(l *lua.LState) int {
		if p := proxyIn(l.Get(1)); p != nil { // object(self) returns the object's name
			return Return(l, lua.LString(p.name))
		}
		name := l.CheckString(1)
		_, isInstance := l.Get(2).(lua.LString)
		if !loading && (isInstance || out.objects[name] == nil) { // a local method is client code
			return s.createObject(l)
		}
		if isInstance { // it has no methods of its own
			return Return(l, s.definition(l, name))
		}
		t := out.objects[name]
		if t == nil {
			t = s.definition(l, name)
			out.objects[name] = t
		}
		return Return(l, t)
	}))
	results := map[string]lua.LValue{}
	env.RawSetString("require", l.NewFunction(func(l *lua.LState) int {
		name := l.CheckString(1)
		if loading && results[name] == nil {
			results[name] = s.deployedModule(l, out, env, name)
		}
		if results[name] == nil { // not a deployed module: search the client's files
			return dialect.ReturnCall(l, l.GetGlobal("require"), lua.LString(name))
		}
		return Return(l, results[name])
	}))
	fn := l.NewFunctionFromProto(proto)
	fn.Env = env
	if _, err := Call(l, fn); err != nil {
		return nil, fmt.Errorf("cannot load %s in the client: %w", sc.Name, s.failure(s.sched.current.ctx, err))
	}
	return out, nil
}

// deployedModule loads a built-in or deployed module, as a node would, or returns nil.
func (s *Session) deployedModule(l *lua.LState, by *localScript, env *lua.LTable, name string) lua.LValue {
	if t := s.builtinModule(l, name); t != nil {
		return t
	}
	deployed := s.Description().Scripts
	i := slices.IndexFunc(deployed, func(sc command.Script) bool { return sc.Name == name+".lua" })
	if i < 0 {
		return nil
	}
	by.modules = append(by.modules, deployed[i])
	proto, err := compileModule(deployed[i].Name, deployed[i].Source)
	s.must(l, err)
	fn := l.NewFunctionFromProto(proto)
	fn.Env = env
	l.Push(fn)
	l.Call(0, 1)
	return luastd.Pop(l)
}

// definition returns the table on which a script defines an object's methods.
func (s *Session) definition(l *lua.LState, object string) *lua.LTable {
	t, replicated := l.NewTable(), l.NewTable()
	replicated.Metatable = functions(l, luastd.Library{"__newindex": func(l *lua.LState) int {
		name, value := l.Get(2), l.Get(3)
		if body, ok := value.(*lua.LFunction); ok {
			value = l.NewFunction(s.throughLog(object, name.String(), body))
		}
		luatable.Set(replicated, name, value)
		return 0
	}})
	t.RawSetString("replicated", replicated)
	t.RawSetString("query", l.NewTable())
	return t
}

// throughLog returns what client code calls as X.replicated.method(self, ...). If the body ran in
// the client, it would change only copies of the state, and its calls would not be atomic.
func (s *Session) throughLog(definition, method string, body *lua.LFunction) lua.LGFunction {
	return func(l *lua.LState) int {
		if self := proxyIn(l.Get(1)); self != nil {
			if s.prototypeOf(l, self.name) == definition {
				return s.invoke(l, self.name, method)
			}
			s.warn(l, diag.WrongReceiver, "%s is not an instance of %s, so %s runs in the client, on copies of the state", self.name, definition, method)
		}
		return dialect.ReturnCall(l, body, Args(l, 1)...)
	}
}
