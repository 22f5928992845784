package lint

import (
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lazyregexp"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/internal/lua/luatoken"
)

// A FileKind says what a Lua file in a project is for.
type FileKind string

const (
	// ObjectScript defines objects, or fails in an attempt to.
	ObjectScript FileKind = "script"
	// Instances only creates instances, which works both in a deploy and in a client.
	Instances FileKind = "instances"
	// Spec calls test, which deployed code can't do.
	Spec FileKind = "spec"
	// PossibleSpec is named like a spec or mentions test, but only running it would tell: a module may
	// define its tests, or its objects. It is run as a spec, and deployed on request.
	PossibleSpec FileKind = "possible spec"
	// SpecHelper is a module whose functions define tests for the specs that require it.
	SpecHelper FileKind = "spec helper"
	// Module is any other file that returns a value.
	Module FileKind = "module"
	// Stub holds type definitions for an editor.
	Stub FileKind = "stub"
	// OtherFile is anything else, usually a client script.
	OtherFile FileKind = "other"
)

// RunsAsSpec reports whether "syncsh test" runs the files of this kind that it finds.
func (k FileKind) RunsAsSpec() bool { return k == Spec || k == PossibleSpec }

// SpecEndings are the usual endings of a spec's file name.
var SpecEndings = []string{"_spec.lua", "_test.lua"}

// NamedAsSpec reports whether a file name has one of the SpecEndings. That does not make the file
// a spec: ab_test.lua may be a script.
func NamedAsSpec(name string) bool {
	return slices.ContainsFunc(SpecEndings, func(ending string) bool { return strings.HasSuffix(name, ending) })
}

var (
	metaAnnotation = lazyregexp.New(`(?m)^---\s*@meta\b`)
	// anyTestCall also finds a helper's test, as in h.test(...).
	anyTestCall = lazyregexp.New(`\btest\s*\(`)

	// These find calls in a file that doesn't compile.
	objectCall   = lazyregexp.New(`(?m)^\s*(local\s+\w+\s*=\s*)?object\s*\(?\s*["']`)
	topLevelTest = lazyregexp.New(`(?m)^test\s*\(`)
)

// Classify decides what a Lua file is, for every command and for an embedded node. Its code decides,
// and its name only where the code leaves a doubt.
func Classify(name, source string) FileKind {
	source = PlainSource(source)
	specName := NamedAsSpec(name)
	stmts, err := statements(source)
	if err != nil {
		return classifyBroken(specName, source)
	}
	w := wordsIn(stmts)
	var usesTest, testAtTop bool
	if w.Names["test"] {
		usesTest, testAtTop = readsTest(source)
	}
	callsTest := usesTest && w.Calls["test"]
	isModule := returnsValue(stmts) && IsModule(command.Script{Source: source}) // which parses again, within a deploy's limits
	defines := w.defineObjects(source)
	// The call of object may be misspelt, or have arguments that a deploy rejects.
	hasMethods := (w.Methods || w.Inits) && (defines || !isModule)
	// A spec may call object too, or give methods to a fake, but hardly does both.
	isEvidentScript := hasMethods && w.Calls["object"]
	mayBeSpec := !isModule || (specName && testAtTop)
	switch {
	case onlyInstances(stmts):
		return Instances
	case isEvidentScript && !testAtTop, !specName && (defines || (hasMethods && !callsTest)):
		return ObjectScript
	case callsTest && !isEvidentScript && mayBeSpec,
		specName && !defines && !isModule && anyTestCall.MatchString(onlyCode(source)):
		return Spec
	case specName, usesTest && !isModule, callsTest && testAtTop:
		return PossibleSpec
	case metaAnnotation.MatchString(source):
		return Stub
	case usesTest:
		return SpecHelper
	case isModule:
		return Module
	}
	return OtherFile
}

// classifyBroken guesses the kind of a file with a syntax error, so that the command which would use
// the file reports the error.
func classifyBroken(specName bool, source string) FileKind {
	code := onlyCode(source)
	switch {
	case topLevelTest.MatchString(code) && !methodDefinition.MatchString(code):
		return Spec
	case specName:
		return PossibleSpec
	case methodDefinition.MatchString(source), objectCall.MatchString(source):
		return ObjectScript
	case metaAnnotation.MatchString(source):
		return Stub
	}
	return OtherFile
}

// onlyCode returns source without its comments and strings. One that is left open stays, since it
// has probably swallowed code.
func onlyCode(source string) string {
	var code strings.Builder
	for _, t := range luatoken.All(source) {
		if t.Open || t.Kind == luatoken.Space || (t.IsCode() && !t.IsString()) {
			code.WriteString(t.Text)
		}
	}
	return code.String()
}

// neverRun is a dialect for code that is only inspected.
var neverRun = luacode.Dialect{Table: lua.LTrue, More: lua.LTrue, Concat: lua.LTrue, Bound: lua.LTrue}

// readsTest reports whether source reads a global named test that it does not define, and whether it
// does so outside any function. The source must parse.
func readsTest(source string) (anywhere, atTop bool) {
	stmts, _ := statements(source)
	chunk, err := luacode.Compile(stmts, nil, "script", &neverRun)
	if err != nil {
		atTop = topLevelTest.MatchString(onlyCode(source))
		return atTop, atTop
	}
	read, assigned := luacode.Globals(chunk)
	if !read["test"] || assigned["test"] {
		return false, false
	}
	chunk.FunctionPrototypes = nil
	read, _ = luacode.Globals(chunk)
	return true, read["test"]
}
