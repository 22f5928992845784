package lint

import (
	"cmp"
	"slices"
	"strings"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
)

// This file records what each function does with the fields of its parameters, for omissions.go. A method's uses of
// the state are then those of its self, and of the parameters that it passes the state to.

// A fieldPath has the keys that lead from a parameter to one of its fields.
type fieldPath []string

// computedKey stands for any key in a fieldPath. If the key is a parameter, the parameter's name follows.
const computedKey = "\x00"

func (p fieldPath) covers(keys fieldPath) bool {
	return slices.EqualFunc(p, keys, func(a, b string) bool { return a == b || strings.HasPrefix(a, computedKey) })
}

// given returns p for one call, whose arguments replace the keys that are parameters.
func (p fieldPath) given(params []*local, arguments fieldPath) fieldPath {
	p = slices.Clone(p)
	for i, key := range p {
		name, isComputed := strings.CutPrefix(key, computedKey)
		if at := slices.IndexFunc(params, func(l *local) bool { return l.name == name }); isComputed && at >= 0 && at < len(arguments) {
			p[i] = arguments[at]
		}
	}
	return p
}

// A fieldRef is the value at a path below a parameter. It is zero for any other value.
type fieldRef struct {
	param *local
	path  fieldPath
}

// fieldDepthMax limits a fieldPath, so that a long chain does not take quadratic time.
const fieldDepthMax = 8

func (r fieldRef) field(key string) fieldRef {
	if r.param == nil || len(r.path) == fieldDepthMax {
		return fieldRef{}
	}
	return fieldRef{r.param, append(slices.Clip(r.path), key)}
}

func (r fieldRef) is(other fieldRef) bool {
	return r.param != nil && r.param == other.param && slices.Equal(r.path, other.path)
}

type useKind uint8

const (
	assigned          useKind = iota + 1
	updated                   // assigned the result of an operator, which may need the former value
	setTrue                   // assigned that literal
	setFalse                  // likewise
	defaulted                 // read as x or CONSTANT
	comparedWithNil           // which tells nil from false
	comparedWithFalse         // nil is then no substitute for false
	passed                    // to the functions named callee
)

// A fieldUse is one use of a parameter, or of a field below it.
type fieldUse struct {
	kind   useKind
	path   fieldPath
	ifNil  fieldPath // if set, the code runs when this field is nil
	script string
	line   int

	callee    string
	position  int       // among the callee's parameters
	arguments fieldPath // each as a key
}

func (u fieldUse) assigns() bool { return u.kind <= setFalse }

// fills reports whether u assigns a field when that field is nil.
func (u fieldUse) fills() bool { return u.assigns() && slices.Equal(u.path, u.ifNil) }

// A readFunction is a function whose parameters have their uses.
type readFunction struct {
	*checkedFunc
	expr   *ast.FunctionExpr
	script string
	name   string // the last part, as in setup for util.setup; "" if it has none
	params []*local
	// ofClass is set if it is defined on a table that is not evidently an object's.
	ofClass bool
}

// isMethodOf reports whether calls or timers may run f with the named object as self.
func (f *readFunction) isMethodOf(object string) bool {
	ofAnother := f.object != nil && f.object.name != object
	return f.params[0].name == "self" && !ofAnother && !f.ofClass && f.name != "init" && f.name != "migrate"
}

// A fieldReader collects the functions of some scripts.
type fieldReader struct {
	all    []*readFunction
	byExpr map[*ast.FunctionExpr]*readFunction
	byName map[string][]*readFunction
	ifNil  fieldRef // the field that is nil where the walk is, if any
	left   int      // the uses that expand may still visit
}

// Helpers may call each other in cycles, and with ever longer paths.
const (
	expandedCallsMax = 4
	expandedUsesMax  = 1 << 20
)

func readFields(scripts []command.Script, cache scriptCache) *fieldReader {
	r := &fieldReader{byExpr: map[*ast.FunctionExpr]*readFunction{}, byName: map[string][]*readFunction{}, left: expandedUsesMax}
	w := newWorld(noObject)
	for _, s := range scripts {
		if src := cache.source(s); src != nil {
			c := newChecker(src, w)
			c.collect() // for the variables that are reassigned
			c.reader = r
			c.collect()
		}
	}
	return r
}

// expand appends the uses of a parameter, and those of the parameters that it is passed to.
func (r *fieldReader) expand(all []fieldUse, param *local) []fieldUse {
	var visit func(params []*local, from fieldUse, calls int)
	visit = func(params []*local, from fieldUse, calls int) {
		for _, use := range params[from.position].uses {
			if r.left--; r.left < 0 {
				return
			}
			use.path = slices.Concat(from.path, use.path.given(params, from.arguments))
			if use.ifNil == nil {
				use.ifNil = from.ifNil
			} else {
				use.ifNil = slices.Concat(from.path, use.ifNil.given(params, from.arguments))
			}
			if use.kind != passed {
				all = append(all, use)
				continue
			}
			use.arguments = use.arguments.given(params, from.arguments)
			for _, f := range r.byName[use.callee] {
				if use.position < len(f.params) && calls < expandedCallsMax {
					visit(f.params, use, calls+1)
				}
			}
		}
	}
	visit([]*local{param}, fieldUse{}, 0)
	return all
}

// refOf returns the parameter or the field that e denotes. A variable that is reassigned stands for its first value, but
// leads to no further field.
func (c *checker) refOf(e ast.Expr) fieldRef {
	var keys []string
	for a, ok := e.(*ast.AttrGetExpr); ok && len(keys) < fieldDepthMax; a, ok = e.(*ast.AttrGetExpr) {
		keys, e = append(keys, c.keyOf(a.Key)), a.Object
	}
	id, ok := e.(*ast.IdentExpr)
	if !ok {
		return fieldRef{}
	}
	l := cmp.Or(c.find(id.Value), c.selfNamed(id.Value))
	if l == nil || (len(keys) > 0 && c.assigned[l.n]) {
		return fieldRef{}
	}
	ref := l.ref
	for _, key := range slices.Backward(keys) {
		ref = ref.field(key)
	}
	return ref
}

// selfNamed returns self if the enclosing method belongs to the object with the given global name, and otherwise nil.
func (c *checker) selfNamed(global string) *local {
	if self := c.find("self"); self != nil && self.fn.object != nil && self.fn.object.name == global {
		return self
	}
	return nil
}

// A firstValue describes what a variable is declared with.
type firstValue struct {
	ref           fieldRef
	replacesNilOf fieldRef // x, if the value is "x or y"
	isConstant    bool
}

func (c *checker) firstValueOf(e ast.Expr) firstValue {
	if c.reader == nil {
		return firstValue{}
	}
	return firstValue{c.refOf(e), c.replacesNilOf(e), c.isConstant(e)}
}

// iteratedRef returns the entries that a loop over pairs or ipairs visits.
func (c *checker) iteratedRef(exprs []ast.Expr) fieldRef {
	if call, ok := exprs[0].(*ast.FuncCallExpr); ok && len(call.Args) == 1 {
		if f := c.globalPath(call.Func); f == "pairs" || f == "ipairs" {
			return c.refOf(call.Args[0]).field(computedKey)
		}
	}
	return fieldRef{}
}

func (c *checker) keyOf(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.StringExpr:
		return e.Value
	case *ast.IdentExpr:
		if l := c.find(e.Value); l != nil && l.ref.param == l && !c.assigned[l.n] {
			return computedKey + l.name
		}
	}
	return computedKey
}

// lastName returns the name by which an expression such as setup or util.setup names a function, or "".
func lastName(e ast.Expr) string {
	if id, ok := e.(*ast.IdentExpr); ok {
		return id.Value
	}
	return fieldName(e)
}

func (c *checker) addUse(ref fieldRef, use fieldUse) {
	if ref.param == nil {
		return
	}
	use.path, use.script = ref.path, c.src.Name
	if guard := c.reader.ifNil; use.ifNil == nil && guard.param == ref.param {
		use.ifNil = guard.path
	}
	ref.param.uses = append(ref.param.uses, use)
}

// nameFunction notes the name of a function, which is a field of table unless that is nil.
func (c *checker) nameFunction(table ast.Expr, name string, value ast.Expr) {
	if expr, ok := value.(*ast.FunctionExpr); ok {
		kind := fieldName(table)
		f := &readFunction{name: name, ofClass: table != nil && kind != "replicated" && kind != "query"}
		c.reader.byExpr[expr] = f
		c.reader.byName[name] = append(c.reader.byName[name], f)
	}
}

// readFunction begins the body of a function.
func (c *checker) readFunction(expr *ast.FunctionExpr, params []*local) {
	f := c.reader.byExpr[expr]
	if f == nil {
		f = new(readFunction)
	}
	f.checkedFunc, f.expr, f.script, f.params = c.fn, expr, c.src.Name, slices.Clone(params)
	f.ofClass = f.ofClass && c.fn.method == 0
	for _, p := range params {
		p.ref = fieldRef{param: p}
	}
	c.reader.all = append(c.reader.all, f)
}

// readStatement precedes the walk of a statement.
func (c *checker) readStatement(s ast.Stmt) {
	switch s := s.(type) {
	case *ast.FuncDefStmt:
		if a, ok := s.Name.Func.(*ast.AttrGetExpr); ok {
			c.nameFunction(a.Object, fieldName(a), s.Func)
		} else {
			c.nameFunction(s.Name.Receiver, s.Name.Method+lastName(s.Name.Func), s.Func)
		}
	case *ast.LocalAssignStmt:
		for i := range min(len(s.Names), len(s.Exprs)) {
			c.nameFunction(nil, s.Names[i], s.Exprs[i])
		}
	case *ast.AssignStmt:
		for i := range min(len(s.Lhs), len(s.Rhs)) {
			if a, ok := s.Lhs[i].(*ast.AttrGetExpr); ok {
				c.nameFunction(a.Object, fieldName(a), s.Rhs[i])
				c.readAssignment(c.refOf(a), s.Rhs[i], a.Key.Line())
			} else {
				c.nameFunction(nil, lastName(s.Lhs[i]), s.Rhs[i])
			}
		}
		for _, target := range s.Lhs[min(len(s.Lhs), len(s.Rhs)):] { // they take the further results of a call
			if a, ok := target.(*ast.AttrGetExpr); ok {
				c.addUse(c.refOf(a), fieldUse{kind: assigned, line: a.Key.Line()})
			}
		}
	}
}

func (c *checker) readAssignment(target fieldRef, value ast.Expr, line int) {
	use := fieldUse{kind: assigned, line: line}
	switch value.(type) {
	case *ast.NilExpr:
		return
	case *ast.ArithmeticOpExpr, *ast.StringConcatOpExpr:
		use.kind = updated
	case *ast.TrueExpr:
		use.kind = setTrue
	case *ast.FalseExpr:
		use.kind = setFalse
	}
	if c.hasDefaultFor(value, target) {
		use.ifNil = target.path
	}
	c.addUse(target, use)
	if table, ok := value.(*ast.TableExpr); ok && target.param != nil {
		for _, f := range table.Fields {
			if key, ok := f.Key.(*ast.StringExpr); ok {
				c.readAssignment(target.field(key.Value), f.Value, key.Line())
			}
		}
	}
}

// hasDefaultFor reports whether e is "field or y", or is computed from that, as in (field or y) + 1.
func (c *checker) hasDefaultFor(e ast.Expr, field fieldRef) bool {
	var operands []ast.Expr
	switch e := e.(type) {
	case *ast.ArithmeticOpExpr:
		operands = []ast.Expr{e.Lhs, e.Rhs}
	case *ast.StringConcatOpExpr:
		operands = []ast.Expr{e.Lhs, e.Rhs}
	case *ast.FuncCallExpr:
		operands = e.Args
	}
	return c.replacesNilOf(e).is(field) || slices.ContainsFunc(operands, func(e ast.Expr) bool { return c.hasDefaultFor(e, field) })
}

// replacesNilOf returns x if e is "x or y", or a variable with that value.
func (c *checker) replacesNilOf(e ast.Expr) fieldRef {
	switch e := e.(type) {
	case *ast.IdentExpr:
		if l := c.find(e.Value); l != nil {
			return l.replacesNilOf
		}
	case *ast.LogicalOpExpr:
		if e.Operator == "or" {
			return c.refOf(e.Lhs)
		}
	}
	return fieldRef{}
}

// isConstant reports whether e is a literal, a variable that only ever holds one, or a frozen field.
func (c *checker) isConstant(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.IdentExpr:
		l := c.find(e.Value)
		return l != nil && l.isConstant && !c.assigned[l.n]
	case *ast.AttrGetExpr:
		return c.isFrozenField(e)
	case *ast.UnaryMinusOpExpr:
		return c.isConstant(e.Expr)
	case *ast.ArithmeticOpExpr: // 24 * 3600
		return c.isConstant(e.Rhs) && c.isConstant(e.Lhs)
	}
	return literalType(e) != "" && literalType(e) != "nil"
}

// isFrozenField reports whether e names a field of a module, or of a table that the top level has constructed.
func (c *checker) isFrozenField(e ast.Expr) bool {
	for range fieldDepthMax {
		if fieldName(e) != "" {
			e = e.(*ast.AttrGetExpr).Object
		}
	}
	id, ok := e.(*ast.IdentExpr)
	if !ok {
		return false
	}
	l := c.find(id.Value)
	return c.moduleFieldOf(id).script != "" || (c.isConstant(id) && l.fn.outer == nil)
}

// readExpression precedes the walk of an expression.
func (c *checker) readExpression(e ast.Expr) {
	switch e := e.(type) {
	case *ast.LogicalOpExpr:
		if e.Operator == "or" && c.isConstant(e.Rhs) {
			c.readDefaulted(e.Lhs)
		}
	case *ast.RelationalOpExpr:
		c.readComparison(e.Lhs, e.Rhs)
		c.readComparison(e.Rhs, e.Lhs)
	case *ast.TableExpr:
		for _, f := range e.Fields {
			if key, ok := f.Key.(*ast.StringExpr); ok {
				c.nameFunction(nil, key.Value, f.Value)
			}
		}
	case *ast.FuncCallExpr:
		callee, args := lastName(e.Func), e.Args
		if e.Receiver != nil {
			callee, args = e.Method, append([]ast.Expr{e.Receiver}, args...)
		}
		keys := make(fieldPath, len(args))
		for i, arg := range args {
			keys[i] = c.keyOf(arg)
			c.addUse(c.refOf(arg), fieldUse{kind: passed, callee: callee, position: i, arguments: keys})
		}
	}
}

// readDefaulted reads what precedes "or CONSTANT": one value, or several as in x or y or 0.
func (c *checker) readDefaulted(e ast.Expr) {
	for range fieldDepthMax {
		either, ok := e.(*ast.LogicalOpExpr)
		if !ok || either.Operator != "or" {
			break
		}
		c.addUse(c.refOf(either.Rhs), fieldUse{kind: defaulted})
		e = either.Lhs
	}
	c.addUse(c.refOf(e), fieldUse{kind: defaulted})
}

func (c *checker) readComparison(e, with ast.Expr) {
	switch with.(type) {
	case *ast.NilExpr:
		c.addUse(c.refOf(e), fieldUse{kind: comparedWithNil})
	case *ast.FalseExpr:
		c.addUse(c.refOf(e), fieldUse{kind: comparedWithFalse})
	}
}

// branches walks the blocks of an if statement, and notes which of them runs when a field is nil. If the other block
// returns, so does the rest of the enclosing block.
func (c *checker) branches(s *ast.IfStmt) {
	if c.reader == nil {
		c.block(s.Then)
		c.block(s.Else)
		return
	}
	outer := c.reader.ifNil
	tested, holdsIfNil := c.nilTest(s.Condition)
	if len(tested.path) == 0 {
		tested = outer
	}
	inThen, inElse := outer, tested
	if holdsIfNil {
		inThen, inElse = tested, outer
	}
	c.reader.ifNil = inThen
	c.block(s.Then)
	c.reader.ifNil = inElse
	c.block(s.Else)
	if len(s.Then) == 0 || !isReturn(s.Then[len(s.Then)-1]) {
		c.reader.ifNil = outer
	}
}

func isReturn(s ast.Stmt) bool {
	_, ok := s.(*ast.ReturnStmt)
	return ok
}

// nilTest returns a field that decides a condition when it is nil, and the outcome.
func (c *checker) nilTest(e ast.Expr) (tested fieldRef, holds bool) {
	switch e := e.(type) {
	case *ast.UnaryNotOpExpr:
		tested, holds = c.nilTest(e.Expr)
		return tested, !holds
	case *ast.LogicalOpExpr: // "x and n > x" is a mere test, which skips a check
		for _, operand := range []ast.Expr{e.Lhs, e.Rhs} {
			if tested, holds = c.nilTest(operand); tested.param != nil && holds && e.Operator == "or" {
				return tested, holds
			}
		}
		return fieldRef{}, false
	case *ast.RelationalOpExpr:
		isEqual := e.Operator == "=="
		call, isCall := e.Lhs.(*ast.FuncCallExpr)
		name, isName := e.Rhs.(*ast.StringExpr)
		switch {
		case literalType(e.Rhs) == "nil":
			return c.refOf(e.Lhs), isEqual
		case literalType(e.Lhs) == "nil":
			return c.refOf(e.Rhs), isEqual
		case isCall && isName && c.globalPath(call.Func) == "type" && len(call.Args) == 1:
			return c.refOf(call.Args[0]), isEqual == (name.Value == "nil")
		}
	}
	return c.refOf(e), false
}
