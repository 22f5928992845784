package api

import (
	"math"
	"slices"
	"sync"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/scripts"
)

// This file warns of arguments that a built-in object accepts although they are probably mistakes.
// The objects can't become strict, because working programs may rely on their leniency.

// An Argument is what the warnings need to know of a value.
type Argument struct {
	// Kind is Nil, Boolean, Number or String, List for a sequence or an empty table, Map for any
	// other table, and Any if it is unknown.
	Kind   signature.Kind
	Number float64
	// Omitted is set for a Nil that the caller did not pass.
	Omitted bool
}

// ArgumentsOf returns a function that describes the argument at position i, for BuiltinWarning.
func ArgumentsOf(args []any) func(i int) Argument {
	return func(i int) Argument {
		if i >= len(args) {
			return Argument{Kind: signature.Nil, Omitted: true}
		}
		return argumentOf(args[i])
	}
}

func argumentOf(v any) Argument {
	switch v := v.(type) {
	case nil:
		return Argument{Kind: signature.Nil}
	case bool:
		return Argument{Kind: signature.Boolean}
	case float64:
		return Argument{Kind: signature.Number, Number: v}
	case int64:
		return Argument{Kind: signature.Number, Number: float64(v)}
	case string:
		return Argument{Kind: signature.String}
	case []any:
		return Argument{Kind: signature.List}
	case map[string]any:
		if len(v) == 0 {
			return Argument{Kind: signature.List}
		}
		return Argument{Kind: signature.Map}
	}
	return Argument{Kind: signature.Any}
}

// BuiltinWarning returns the warning for a call of m, which declares params, or "". Only built-in
// scripts get a warning, because another may give such arguments a meaning.
func BuiltinWarning(describe func() *command.Description, object string, m command.Method, params []signature.Field, argument func(i int) Argument) string {
	paged := m.Kind == command.QueryOnly && slices.Contains(m.Params, "limit")
	var text string
	for i := 0; i < len(params) && text == ""; i++ {
		p := &params[i]
		if p.Type.Kind == signature.Any {
			if p.Name == "value" && m.Kind == command.Replicated && argument(i).Omitted {
				text = "value is missing, so it counts as nil; pass nil if that is meant"
			}
			continue
		}
		switch a := argument(i); {
		case p.Optional && a.Kind == signature.Nil:
		case !mayHave(&p.Type, a.Kind):
			text = p.Name + " should be " + p.Type.String() + ", but is " + kindNames[a.Kind]
		case p.Type.Kind == signature.Integer && a.Number != math.Trunc(a.Number):
			text = p.Name + " should be integer, but has a fraction"
		case paged && p.Name == "limit" && a.Number < 0:
			text = `a negative limit gives an empty page; it does not mean "no limit"`
		case paged && p.Name == "from" && a.Kind == signature.Number && a.Number == 0:
			text = "positions count from 1, so a page from 0 is one value short"
		}
	}
	if text == "" || !isBuiltin(describe(), object) {
		return ""
	}
	return object + ":" + m.Name + ": " + text
}

var kindNames = map[signature.Kind]string{
	signature.Nil: "nil", signature.Boolean: "a boolean", signature.Number: "a number", signature.String: "a string",
	signature.List: "a table", signature.Map: "a table with keys or gaps",
}

// mayHave reports whether a value of the given kind may have the type t. It does not look into
// tables, literals or named types.
func mayHave(t *signature.Type, kind signature.Kind) bool {
	if kind == signature.Any {
		return true
	}
	switch t.Kind {
	case signature.Union:
		for i := range t.Of {
			if mayHave(&t.Of[i], kind) {
				return true
			}
		}
		return false
	case signature.Nil, signature.Boolean, signature.Number, signature.String, signature.List:
		return kind == t.Kind
	case signature.Integer:
		return kind == signature.Number
	case signature.Map, signature.Record:
		return kind == signature.List || kind == signature.Map
	}
	return true
}

var builtinScripts = sync.OnceValue(scripts.All)

// isBuiltin reports whether an object runs one of this release's built-in scripts.
func isBuiltin(d *command.Description, object string) bool {
	script, ok := scriptOf(d, object)
	return ok && slices.Contains(builtinScripts(), script)
}

// scriptOf returns the script that defines an object's methods, if d has it.
func scriptOf(d *command.Description, object string) (command.Script, bool) {
	o, _ := d.Object(object)
	if prototype, ok := d.Object(o.Prototype); ok {
		o = prototype
	}
	at := slices.IndexFunc(d.Scripts, func(s command.Script) bool { return s.Name == o.Script })
	if at < 0 {
		return command.Script{}, false
	}
	return d.Scripts[at], true
}
