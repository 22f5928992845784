package luafsm

import (
	"strings"
	"sync"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/shape"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/luafsm/internal/schema"
	"github.com/syncsh/syncsh/luafsm/state"
)

// Clients get each table as the list or the map that it is declared to be: by the object's schema if they read it by
// path, and by ---@return if it is a result. The forms are applied to values that are already encoded, so they
// change no charge, no session and no digest.

// schemas returns the schema of each definition that has one, or whose prototype has.
func (p *program) schemas() map[string]*schema.Type {
	schemas := map[string]*schema.Type{}
	for name := range p.defs {
		if d := p.class(&object{class: name}); d != nil && d.schema != nil {
			schemas[name] = d.schema
		}
	}
	return schemas
}

// schemaOf returns the schema of an object, which may be nil, even while its checks are suspended.
func (c *code) schemaOf(o *object) *schema.Type {
	if o == nil {
		return nil
	}
	return c.schemas[o.class]
}

// DeclaredResult returns the result of the command that has just been applied as its sender should get it.
// It is for Results.Each.
func (m *Machine) DeclaredResult(result []byte) []byte {
	if m.current.request == nil {
		return result
	}
	start, hasTable := valuesOf(result)
	if !hasTable {
		return result
	}
	request := codec.NewReader(m.current.request)
	o := m.roots.named(string(request.Bytes()))
	if o == nil { // the result is from a session, and the object has been dropped since
		return result
	}
	d := m.prog.class(o)
	if d == nil {
		return result
	}
	return m.prog.shapeResult(m.code, d.methods[string(request.Bytes())], result, start)
}

// declaredResult is like Machine.DeclaredResult, for the result of a query method at b[from:]. It returns the updated b.
func (q *Querier) declaredResult(mt *method, b []byte, from int) []byte {
	start, hasTable := valuesOf(b[from:])
	if !hasTable {
		return b
	}
	return q.prog.shapeResult(q.code, mt, b, from+start)
}

// valuesOf returns the offset of a result's values, and whether it is a success with a table among them.
func valuesOf(result []byte) (start int, hasTable bool) {
	r := codec.NewReader(result)
	r.Len()
	r.Uint()
	if command.Code(r.Uint()) != command.CodeOK {
		return 0, false
	}
	start = len(result) - r.Left()
	for range r.Len() {
		if r.Peek().IsTable() {
			return start, true
		}
		r.Raw()
	}
	return start, false
}

// shapeResult applies the annotations of a method, which may be nil, to the values at b[start:]. It does not modify b.
func (p *program) shapeResult(c *code, mt *method, b []byte, start int) []byte {
	if mt == nil {
		return b
	}
	values := shape.Apply(b[start:], c.resultShape(p, mt))
	unchanged := &values[0] == &b[start]
	if unchanged || len(values) > state.BytesMax { // the keys of a map must not take it beyond the largest message
		return b
	}
	return append(b[:start:start], values...)
}

// returnAnnotations reads the ---@return annotations of a code's methods, strict or not, for all its programs.
// It reads a script only once one of its methods has returned a table. No deploy has linked those types, so they
// may be larger than the program's size allows for. It then starts over, which changes no result.
type returnAnnotations struct {
	methods sync.Map // *lua.FunctionProto -> *shape.Results

	mu      sync.Mutex
	scripts map[string]*signature.Lazy
	pool    signature.Pool
	bytes   int64
}

// resultShape returns the shape of a method's results. p is a program that has loaded c.
func (c *code) resultShape(p *program, mt *method) *shape.Results {
	if known, ok := c.returns.methods.Load(mt.proto); ok {
		return known.(*shape.Results)
	}
	var results *shape.Results
	if strings.Contains(mt.doc, "@return") {
		c.returns.mu.Lock()
		defer c.returns.mu.Unlock()
		results = c.readReturns(p, mt)
	}
	c.returns.methods.Store(mt.proto, results)
	return results
}

// readReturns requires c.returns.mu.
func (c *code) readReturns(p *program, mt *method) *shape.Results {
	a := &c.returns
	others := a.bytes
	if own := a.scripts[mt.script]; own != nil { // reading it again would free nothing
		others -= own.Bytes()
	}
	if a.scripts == nil || others > p.roomForAnnotations() {
		a.methods.Clear()
		a.scripts = map[string]*signature.Lazy{}
		a.pool = signature.Pool{}
		a.bytes = 0
	}
	script := a.scripts[mt.script]
	if script == nil {
		script = &signature.Lazy{Scripts: c.withModules(p, mt.script), Pool: a.pool}
		a.scripts[mt.script] = script
	}
	before := script.Bytes()
	declared, types := script.Of(mt.script, command.Method{Params: mt.params, Doc: mt.doc, Line: mt.line})
	results := shape.OfResults(declared.Returns, types)
	a.bytes += script.Bytes() - before + results.Bytes()
	return results
}

// withModules returns a script and the modules that it requires, directly or not.
func (c *code) withModules(p *program, script string) (sources []command.Script) {
	needed := map[string]bool{}
	p.modules.addRequired(needed, script)
	for _, s := range c.scripts {
		if needed[s.Name] {
			sources = append(sources, s)
		}
	}
	return sources
}
