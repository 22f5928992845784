package luatest

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// Program is a Lua script that defines one object, "p", with a method "run" that returns a string.
// A program always terminates, and does not depend on anything that Lua leaves unspecified: key
// order, addresses, the length of a table with gaps, runtime error messages, NaN and -0.
type Program struct {
	Lines    []string
	UsesGoto bool // whether the program uses goto, which requires Lua 5.2
}

// Environment says where a program runs: in a replicated call, in a query, or outside the state
// machine.
type Environment int

const (
	Replicated Environment = iota
	Query
	Plain // client code or real Lua; the script defines its object as an ordinary table
)

// Script returns the program's source, adapted to run in the given environment. The adaptation
// never changes line numbers.
func (p Program) Script(env Environment) string {
	src := strings.Join(p.Lines, "\n") + "\n"
	onCopy := strings.ReplaceAll(src, "local state = self", "local state = copy(self)")
	switch env {
	case Replicated:
		if strings.Contains(src, "pcall(") { // unlike Lua's, it would take back writes to self
			src = onCopy
		}
		return strings.ReplaceAll(src, "X.kind:", "X.replicated:")
	// A query can't modify self, so the query variant of the program works on a copy of self.
	case Query:
		return strings.ReplaceAll(onCopy, "X.kind:", "X.query:")
	}
	return strings.Replace(strings.ReplaceAll(src, "X.kind:", "X:"), `object "p"`, "{}", 1) + "return X\n"
}

// kind is the type of a variable in a generated Lua program. A variable is only ever assigned
// values of its own type, so that programs rarely end early with a type error.
type kind int

const (
	number       kind = iota // a finite number other than -0
	text                     // a string
	anyScalar                // nil, a boolean, a number or a string
	list                     // a table of numbers without gaps
	record                   // a table with some of the fields a, b and c, numbers or strings
	function                 // a function f(number, any scalar, ...) that returns a number and any scalar
	method                   // a method v:m(number, text) that returns a string and a number
	functionList             // a table of functions without gaps
)

type variable struct {
	name string // for a method, the name includes its object, as in "v:m"
	kind kind
	cost int // for a function or method, the estimated number of lines that one call executes
}

// frame holds the generator's state for the Lua function that it is currently writing.
type frame struct {
	funcKind    kind // one of the constants function and method, or anyScalar if the body must not return early
	varargs     bool
	mayPrint    bool // whether the function may add values to the program's output
	leaf        bool // whether the function must not call the program's other functions
	repetitions int  // the maximum number of times that the next statement runs per call of the function
	cost        int  // the estimated number of lines that one call of the function executes
	inLoop      bool // whether the next statement is in a loop, and so may be a break
	labels      []string
}

// costMax keeps generated programs fast. The generator writes a call to a function only if the
// function's cost (the lines that it executes), multiplied by the repetitions of the enclosing
// loops, is at most costMax.
const costMax = 300

// methodPrefix is the Lua source that begins each method of the program's object. Program.Script
// replaces the placeholder "kind" to suit the environment, for example with "replicated" or
// "query".
const methodPrefix = "function X.kind:"

type generator struct {
	*rand.Rand
	lines   []string
	indent  int
	vars    []variable
	fresh   int
	nesting int
	jumps   bool
	*frame
}

// generateProgram returns a random Lua program. The same seed always gives the same program.
func generateProgram(seed uint64) Program {
	w := &generator{Rand: rand.New(rand.NewPCG(seed, 0x10a)), frame: &frame{repetitions: 1, funcKind: anyScalar}}
	w.jumps = w.IntN(4) == 0
	w.line(`local X = object "p"`)
	w.line(`function X:init() self.owner, self.n, self.list, self.map = "ann", 4, {3, 1, 2}, {a = 1, b = "two"} end`)
	w.line(`local function show(v)`)
	w.line(`  if type(v) == "number" then return string.format("%%.14g", v) end`)
	w.line(`  if type(v) ~= "table" then return type(v) == "function" and "function" or tostring(v) end`)
	w.line(`  local s = "{"`)
	w.line(`  for _, x in ipairs(v) do s = s .. show(x) .. "," end`)
	w.line(`  for _, k in ipairs({"a", "b", "c"}) do if v[k] ~= nil then s = s .. k .. "=" .. show(v[k]) .. "," end end`)
	w.line(`  return s .. "}"`)
	w.line(`end`)
	for i := range w.IntN(3) {
		m := fmt.Sprintf("m%d", i+1)
		w.vars = append(w.vars, variable{"self:" + m, method, w.function(methodPrefix+m, "", method, false)})
	}
	w.line(`function X.kind:run(s, n, ...)`)
	w.line(`  local state = self`)
	w.line(`  local log = {}`)
	w.line(`  local function out(...) for i = 1, select("#", ...) do log[#log + 1] = show((select(i, ...))) end end`)
	w.varargs, w.mayPrint = true, true
	w.vars = append(w.vars, variable{"s", text, 0}, variable{"n", number, 0}, variable{"state.list", list, 0}, variable{"state.map", record, 0}, variable{"state.n", number, 0})
	w.block(5 + w.IntN(12))
	w.line(`  return table.concat(log, " ")`)
	w.line(`end`)
	return Program{Lines: w.lines, UsesGoto: strings.Contains(strings.Join(w.lines, "\n"), "::")}
}

// pick returns a random element of list.
func pick[T any](w *generator, list ...T) T { return list[w.IntN(len(list))] }

func (w *generator) chance(n int) bool { return w.IntN(n) == 0 }

func (w *generator) line(format string, args ...any) {
	w.lines = append(w.lines, strings.Repeat("  ", w.indent)+fmt.Sprintf(format, args...))
	w.cost += w.repetitions
}

// variableName returns a name for a new local variable. The name is usually unused, but
// occasionally it is that of an existing variable, which the new one then shadows.
func (w *generator) variableName() string {
	if v := w.randomVariable(pick(w, number, text, anyScalar)); v != "" && w.chance(8) && !strings.Contains(v, ".") && !strings.HasPrefix(v, counterPrefix) {
		return v
	}
	w.fresh++
	return fmt.Sprintf("v%d", w.fresh)
}

// candidates returns the variables of kind k that are in scope.
func (w *generator) candidates(k kind) []variable {
	var found []variable
	if w.leaf && (k == function || k == method || k == functionList) {
		return nil
	}
	hidden := map[string]bool{}
	for i := len(w.vars) - 1; i >= 0; i-- {
		v := w.vars[i]
		base, _, _ := strings.Cut(v.name, ":")
		if !hidden[base] && v.kind == k && v.cost*w.repetitions <= costMax {
			found = append(found, v)
		}
		if base == v.name {
			hidden[base] = true
		}
	}
	return found
}

// randomVariable returns a random variable of kind k, or "" if there is none.
func (w *generator) randomVariable(k kind) string {
	if found := w.candidates(k); len(found) > 0 {
		v := found[w.IntN(len(found))]
		w.cost += v.cost * w.repetitions
		return v.name
	}
	return ""
}

func (w *generator) declare(k kind, name string, cost int) string {
	w.vars = append(w.vars, variable{name, k, cost})
	return name
}
