package shell

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/catalog"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/wire"
)

// A proxy represents a cluster object in client code.
type proxy struct {
	session *Session
	name    string
	async   bool // the asynchronous variant, such as counter.async
	other   *lua.LUserData
	methods map[string]*lua.LFunction // created on first use
}

// asyncField is the field of every object that holds its asynchronous methods.
const asyncField = "async"

// Object returns the cached description of an object.
func (s *Session) Object(name string) (command.Object, bool) { return s.catalog.get().Object(name) }

// findMethod looks up a method in the cached description. If the cluster has no leader, the
// description may be out of date, and the "not found" error mentions this.
func (s *Session) findMethod(object, method string) (command.Method, error) {
	d, err := s.about(s.sched.current.thread, object)
	if err != nil {
		return command.Method{}, err
	}
	m, err := catalog.FindMethodAs(s.conf.User, d, object, method)
	var failed *command.Error
	if s.catalog.leaderless.Load() && errors.As(err, &failed) {
		return m, notKnown(failed.Message)
	}
	return m, err
}

func notKnown(text string) error {
	return &command.Error{Code: command.CodeNoLeader, Message: text + "; there is no leader, and this node may be lagging"}
}

// proxyOf returns an object's proxy. There is only one per object, so that references to
// the same object compare equal.
func (s *Session) proxyOf(name string) *lua.LUserData {
	if p := s.proxies[name]; p != nil {
		return p
	}
	p := &lua.LUserData{Metatable: s.proxyMeta}
	a := &lua.LUserData{Metatable: s.asyncMeta, Value: &proxy{session: s, name: name, async: true, other: p, methods: map[string]*lua.LFunction{}}}
	p.Value = &proxy{session: s, name: name, other: a, methods: map[string]*lua.LFunction{}}
	s.proxies[name] = p
	return p
}

func proxyText(l *lua.LState) int {
	return Return(l, lua.LString(luatext.UserdataText(l.CheckUserData(1))))
}

// ObjectName implements luatext.Object.
func (p *proxy) ObjectName() string { return p.name }

func (p *proxy) String() string {
	if p.async {
		return "asynchronous methods of " + p.name
	}
	return "object " + p.name
}

// methodName returns "object.method" if f is a proxy's method, or else "".
func (s *Session) methodName(f *lua.LFunction) string {
	for _, u := range s.proxies {
		waits := proxyIn(u)
		for _, p := range []*proxy{waits, proxyIn(waits.other)} {
			for name, method := range p.methods {
				if method == f {
					return p.name + "." + name
				}
			}
		}
	}
	return ""
}

// unwrap returns the *T that the userdata v holds, or nil if v is anything else.
func unwrap[T any](v lua.LValue) (p *T) {
	if u, ok := v.(*lua.LUserData); ok {
		p, _ = u.Value.(*T)
	}
	return p
}

func proxyIn(v lua.LValue) *proxy { return unwrap[proxy](v) }

func checkProxy(l *lua.LState) *proxy {
	p := proxyIn(l.Get(1))
	if p == nil {
		l.ArgError(1, "object expected")
	}
	return p
}

// proxyIndex evaluates object.name, which is either a method or a field of the state.
func (s *Session) proxyIndex(l *lua.LState) int {
	p, key := checkProxy(l), l.Get(2)
	if name, ok := key.(lua.LString); ok {
		if name == asyncField {
			return Return(l, p.other)
		}
		if f := s.method(l, p, string(name)); f != nil {
			return Return(l, f)
		}
	}
	return s.indexField(l, &field{object: p.name}, key)
}

func (s *Session) asyncIndex(l *lua.LState) int {
	p := checkProxy(l)
	name := l.CheckString(2)
	f := s.method(l, p, name)
	if f == nil {
		_, err := s.findMethod(p.name, name)
		s.Raise(l, err)
	}
	return Return(l, f)
}

func (s *Session) proxyNewIndex(l *lua.LState) int {
	p := checkProxy(l)
	path := p.name + luatext.KeySuffix(l.Get(2))
	if l.Get(3).Type() == lua.LTFunction {
		s.Raise(l, fmt.Errorf("%s can't be assigned directly: methods come from the object's script; to add a method, edit the script and deploy it", path))
	}
	s.Raise(l, s.assignError(l, p.name, path))
	return 0
}

// assignError returns the error for an assignment to state. It suggests methods to call.
func (s *Session) assignError(l *lua.LState, name, path string) error {
	o, _ := s.Object(name)
	var calls []string
	for _, m := range o.Methods {
		if m.Kind == command.Replicated {
			calls = append(calls, fmt.Sprintf("%s:%s(%s)", name, m.Name, strings.Join(m.Params, ", ")))
		}
	}
	hint, marked := "this object has no replicated methods: add one", s.asReplicated(l)
	if marked != "" {
		hint = marked
	} else if i := slices.IndexFunc(calls, func(c string) bool { return strings.HasPrefix(c, name+":set(") }); i >= 0 {
		hint = "call " + calls[i]
	} else if len(calls) > 0 {
		const shown = 3
		if n := len(calls) - shown; n > 1 {
			calls = append(calls[:shown:shown], fmt.Sprintf("one of %d others", n))
		}
		hint = "call " + strings.Join(calls, " or ")
	}
	if marked == "" && s.conf.Pretty != nil {
		hint += ", or repair the data with .exec"
	} else if marked == "" {
		hint += ", or repair the data with 'syncsh exec'"
	}
	return fmt.Errorf("%s can't be assigned directly: only replicated methods can change state; %s", path, hint)
}

func (s *Session) proxyLen(l *lua.LState) int {
	return s.fieldLen(l, &field{object: checkProxy(l).name})
}

// method returns a function that calls the named method, or nil if there is no such method.
func (s *Session) method(l *lua.LState, p *proxy, name string) *lua.LFunction {
	d, err := s.about(l, p.name)
	s.must(l, err)
	o, _ := d.Object(p.name)
	if _, ok := o.Method(name); !ok {
		return nil
	}
	if f := p.methods[name]; f != nil {
		return f
	}
	invoke := s.invoke
	if p.async {
		invoke = s.invokeAsync
	}
	object := p.name
	f := s.lua.NewFunction(func(l *lua.LState) int { return invoke(l, s.receiver(l, object, name), name) })
	p.methods[name] = f
	return f
}

// receiver returns the object that the running call of object's method goes to. As in replicated
// code, that is the one passed as self, provided that the method is its own too.
func (s *Session) receiver(l *lua.LState, object, method string) string {
	self := proxyIn(l.Get(1))
	if self == nil || self.name == object {
		return object
	}
	if s.prototypeOf(l, self.name) == s.prototypeOf(l, object) {
		return self.name
	}
	s.warn(l, diag.WrongReceiver, "%s.%s: %s has another prototype, so the call goes to %[1]s; write %[1]s:%[2]s(...) or %[3]s:%[2]s(...)", object, method, self.name)
	return object
}

// prototypeOf returns the name of the object that defines an object's methods.
func (s *Session) prototypeOf(l *lua.LState, object string) string {
	d, err := s.about(l, object)
	s.must(l, err)
	o, _ := d.Object(object)
	return cmp.Or(o.Prototype, object)
}

// checkMethod runs before v:name(...). It returns v, or raises an error if v is an object
// without that method. It refreshes the description before it fails, since another client
// may have deployed the method.
func checkMethod(l *lua.LState) int {
	if p := proxyIn(l.Get(1)); p != nil {
		s, name := p.session, l.CheckString(2)
		_, err := s.findMethod(p.name, name)
		if err != nil {
			if err = s.lookUp(l, p.name); err == nil {
				_, err = s.findMethod(p.name, name)
			}
		}
		s.must(l, err)
	}
	l.SetTop(1)
	return 1
}

// checkAssign runs before code assigns to a nested field of v or modifies a list in v. It
// raises an error if v is an object, because the change would only affect a local copy.
func checkAssign(l *lua.LState) int {
	if p := proxyIn(l.Get(1)); p != nil {
		p.session.Raise(l, p.session.assignError(l, p.name, l.CheckString(2)))
	}
	l.SetTop(1)
	return 1
}

// arguments returns the arguments of obj:method(...), excluding obj.
func arguments(l *lua.LState, object, method string) []lua.LValue {
	if proxyIn(l.Get(1)) == nil {
		l.RaiseError("%s.%s(...): methods are called with a colon; use %s:%s(...)", object, method, object, method)
	}
	return Args(l, 2)
}

// Args returns the current function's arguments, starting with argument n.
func Args(l *lua.LState, n int) (args []lua.LValue) {
	for ; n <= l.GetTop(); n++ {
		args = append(args, l.Get(n))
	}
	return args
}

// Return pushes values and returns their count, for use as the result of a lua.LGFunction.
func Return(l *lua.LState, values ...lua.LValue) int {
	for _, v := range values {
		l.Push(v)
	}
	return len(values)
}

func (s *Session) invoke(l *lua.LState, object, name string) int {
	return s.invokeWith(l, object, name, values)
}

// invokeWith calls a method, and converts the cluster's response with the function results.
func (s *Session) invokeWith(l *lua.LState, object, name string, results func(command.Result, error) ([]lua.LValue, error)) int {
	args := arguments(l, object, name)
	m, err := s.methodToCall(l, object, name)
	s.must(l, err)
	if m.Kind == command.Local {
		return s.invokeLocal(l, object, name, args)
	}
	for i, a := range args {
		if a.Type() == lua.LTFunction {
			l.RaiseError("argument %d: functions can't be replicated; for a callback use %s.async:%s(...)", i+1, object, name)
		}
	}
	op, mode, payload, err := s.callPayload(object, m, args)
	s.must(l, err)
	out, err := results(s.request(l, op, mode, payload))
	if m.Kind == command.QueryOnly && s.noLongerQuery(l, object, name, err) {
		return s.invokeWith(l, object, name, results)
	}
	s.must(l, err)
	return Return(l, out...)
}

func (s *Session) callPayload(object string, m command.Method, args []lua.LValue) (wire.Op, wire.Mode, []byte, error) {
	encoded, err := luatext.EncodeArgs(s.sched.current.ctx, args)
	if err != nil {
		return 0, 0, nil, fmt.Errorf("%s:%s: %w", object, m.Name, err)
	}
	if m.Kind == command.QueryOnly {
		return wire.OpQuery, s.mode(), command.AppendQuery(nil, object, m.Name, encoded), nil
	}
	if err := s.mayChange(object + ":" + m.Name); err != nil {
		return 0, 0, nil, err
	}
	s.readFields(s.sched.current.thread)
	return wire.OpPropose, wire.Linearizable, command.AppendCall(nil, 0, 0, object, m.Name, encoded), nil
}

// createObject implements object(name, prototype) in client code.
func (s *Session) createObject(l *lua.LState) int {
	name := l.CheckString(1)
	prototype, ok := l.Get(2).(lua.LString)
	if !ok {
		l.RaiseError("objects are defined in scripts: write the definition to a file and use `.load FILE` or `syncsh deploy FILE`; to create an instance of an existing object, use object(%q, \"prototype\")", name)
	}
	s.must(l, s.mayChange("object()"))
	_, err := s.request(l, wire.OpPropose, wire.Linearizable, command.AppendCreate(nil, 0, 0, name, string(prototype)))
	s.must(l, err)
	known := s.catalog.get()
	if like, ok := known.Object(string(prototype)); ok && len(known.Objects) > refreshedMax {
		like = like.Instance(name)
		known.Remember(name, &like)
	} else {
		s.must(l, s.refresh(l, name))
	}
	return Return(l, s.proxyOf(name))
}

// refreshedMax is the number of objects above which createObject stops reloading the
// description. It then adds the new name, which completion needs, directly to the cache.
const refreshedMax = 64
