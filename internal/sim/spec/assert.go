package spec

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/shell"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luacode"
)

const (
	// The default timeout and the polling interval of t:eventually.
	eventuallyDefault = 60 * time.Second
	eventuallyEvery   = 100 * time.Millisecond
	// shownMax is the maximum length of a value in a failure message.
	shownMax = 500
)

const (
	// notMet is the failure of t:eventually.
	notMet = "condition not met within"
	// skipping is the error with which t:skip ends a test.
	skipping = "the test was skipped"
)

// raise fails the test. If Lua argument n is not nil, it is prepended to the message.
func (p *testRun) raise(l *lua.LState, n int, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if why := l.Get(n); why != lua.LNil {
		text = p.session.Text(why) + ": " + text
	}
	p.stop(l, text)
}

// stop raises the error of a failed assertion, and records it, because the error may be
// caught. The spec's own pcall may do so on purpose, for example to retry. A local method
// such as queue:run catches every error of its callback, which must not save the test.
func (p *testRun) stop(l *lua.LState, text string) {
	text = p.where(l) + " " + text
	p.asserted = text
	if p.hidden == "" && p.inLocalMethod(l) {
		p.hidden = text
	}
	l.Error(lua.LString(text), 0)
}

// inLocalMethod reports whether code of a deployed script is on the call stack.
func (p *testRun) inLocalMethod(l *lua.LState) bool {
	for f := luacode.Caller(l); f.Exists(); f = f.Parent() {
		if fn := f.Function(); !fn.IsG && p.file.has(fn.Proto.SourceName) {
			return true
		}
	}
	return false
}

// observeAssert wraps Lua's assert, to record a failure in a callback of a local method. That
// is only worth a warning, because a spec may use assert to make a job fail. It also records a
// failure in the spec's file for t:fails.
func (p *testRun) observeAssert(assert lua.LGFunction) lua.LGFunction {
	return func(l *lua.LState) int {
		p.active = true
		p.assertions++
		p.reach(l, "assert")
		p.checkAssertArguments(l)
		if !lua.LVAsBool(l.Get(1)) && p.caughtAssert == "" && p.inLocalMethod(l) && p.isOwn(luacode.Caller(l).Function()) {
			p.caughtAssert = p.where(l)
		}
		if caller := luacode.Caller(l); !lua.LVAsBool(l.Get(1)) && caller.Exists() && p.inSpec(caller.Function()) {
			p.failedAssert = lua.LVAsString(l.Get(2))
			if l.Get(2) == lua.LNil {
				p.failedAssert = "assertion failed!"
			}
		}
		return assert(l)
	}
}

// checkAssertArguments warns about the mistakes of t:truthy in a call of assert. It allows more,
// because assert(loadstring(s)) and assert(a == b, i) are idiomatic, and scripts use assert too.
func (p *testRun) checkAssertArguments(l *lua.LState) {
	v, caller := l.Get(1), luacode.Caller(l)
	fn, isFunction := v.(*lua.LFunction)
	own := caller.Exists() && p.isOwn(caller.Function())
	if !isFunction || own && !p.isOwn(fn) {
		p.checkResult(l, "assert", v)
	}
	if own && v.Type() != lua.LTBool {
		p.checkMessage(l, "assert", 1)
	}
}

// observeCatch wraps pcall or xpcall, to warn if a local method such as queue:run catches a mistake
// in the spec's callback. Other errors are how a spec makes a job fail.
func (p *testRun) observeCatch(catch lua.LGFunction) lua.LGFunction {
	return func(l *lua.LState) int {
		called := l.Get(1)
		if caller := luacode.Caller(l); caller.Exists() && !p.isOwn(caller.Function()) {
			if fn := p.callbackOf(called); fn != nil {
				p.callbacks[fn]++
				defer func() { p.callbacks[fn]-- }()
			}
		}
		n := catch(l)
		if n < 2 || l.Get(-n) != lua.LFalse {
			return n
		}
		if caller := luacode.Caller(l); !caller.Exists() || p.isOwn(caller.Function()) || !p.inLocalMethod(l) {
			return n
		}
		text := p.session.Text(l.Get(1 - n))
		if !mistake.MatchString(text) && !crash.MatchString(text) {
			return n
		}
		const caught = " (a method caught this error; to fail a callback on purpose, call error)"
		if strings.HasPrefix(text, p.file.Path+":") {
			p.warn(text + caught)
		} else if fn := p.callbackOf(called); fn != nil {
			p.warn(fmt.Sprintf("%s:%d: %s%s", fn.Proto.SourceName, fn.Proto.LineDefined, text, caught))
		}
		return n
	}
}

// inSpec reports whether fn is defined in the spec's file, rather than in a script or module.
func (p *testRun) inSpec(fn *lua.LFunction) bool {
	return !fn.IsG && fn.Proto.SourceName == p.file.Path
}

// conditionalCheck matches code with which a spec may check something without calling anything.
var conditionalCheck = regexp.MustCompile(`\berror\s*[("']|\bt:fail\b|\bt\.seed\b`)

// checkActivity warns about a test that has passed without doing anything that could fail it.
func (p *testRun) checkActivity() {
	usedObjects := len(p.session.Description().Objects) > 0
	if !p.active && !usedObjects && !conditionalCheck.MatchString(p.file.Source) && !p.run.IsG {
		p.warn(fmt.Sprintf("%s:%d: the test made no assertion and no call; use t:skip if it is unfinished", p.run.Proto.SourceName, p.run.Proto.LineDefined))
	} else if p.assertions == 0 && !p.run.IsG && hasAssertion(p.run.Proto) {
		p.out.vacuous = fmt.Sprintf("%s:%d: none of the test's assertions ran; check that its loops and branches are entered", p.run.Proto.SourceName, p.run.Proto.LineDefined)
	}
}

// checkField is told that object.name was nil. It warns if nothing could have set that field, since
// a misspelt name satisfies t:falsy and equals nil. A script that computes its keys gets them from
// the spec, so any mention there other than as a field counts too.
func (p *testRun) checkField(l *lua.LState, object, name string) {
	if p.checkedFields[name] || !isWord.MatchString(name) {
		return
	}
	p.checkedFields[name] = true
	word := regexp.MustCompile(`\.?\b` + name + `\b`)
	mentions := word.FindAllString(p.file.Source, -1)
	inScript := func(s command.Script) bool { return word.MatchString(s.Source) }
	if len(mentions) > 0 && !slices.Contains(mentions, name) && !slices.ContainsFunc(p.file.Scripts, inScript) {
		p.warn(fmt.Sprintf("%s %s.%s is nil, and no script mentions '%s'; check its spelling", p.where(l), object, name, name))
	}
}

// where returns "file:line:" for the innermost Lua function.
func (p *testRun) where(l *lua.LState) string {
	const levelsMax = 8 // Go functions to skip, such as pcall and t:fails
	for level := 1; level < levelsMax; level++ {
		if at := l.Where(level); !strings.HasPrefix(at, "[G]") {
			return at
		}
	}
	return ""
}

func show(v lua.LValue) string {
	text := shell.Format(v)
	if len(text) > shownMax {
		text = strings.ToValidUTF8(text[:shownMax], "") + "..."
	}
	return text
}

// same reports whether two values are deeply equal. They may be nested to any depth, or cyclic.
func same(a, b lua.LValue) bool {
	type pair struct{ a, b lua.LValue }
	size := func(t *lua.LTable) (n int) {
		t.ForEach(func(lua.LValue, lua.LValue) { n++ })
		return n
	}
	seen := map[pair]bool{}
	for left := []pair{{a, b}}; len(left) > 0; left = left[1:] {
		next := left[0]
		if next.a == next.b || seen[next] {
			continue
		}
		ta, ok := next.a.(*lua.LTable)
		tb, both := next.b.(*lua.LTable)
		if !ok || !both || size(ta) != size(tb) {
			return false
		}
		seen[next] = true
		ta.ForEach(func(k, v lua.LValue) { left = append(left, pair{v, tb.RawGet(k)}) })
	}
	return true
}

// checkOperands warns if a comparison was written with only one value, or with a third. A second
// argument that is a call without results is fine, and counts as nil.
func (p *testRun) checkOperands(l *lua.LState, assertion string) {
	const needed = 3 // t and two values
	if written, _ := luacode.Written(l, 1); max(written, l.GetTop()) < needed {
		p.session.Warn(l, assertion+": there is no value to compare with; write nil if that is meant")
	}
	if written, _ := luacode.Written(l, 1); written > needed && isFlagOrFraction(l.Get(needed+1)) {
		p.session.Warn(l, assertion+": the third argument is only a message, but is a "+l.Get(needed+1).Type().String()+"; t:near takes a tolerance")
	}
}

// isFlagOrFraction reports whether v is unlikely to be a message. An integer may be a loop's counter.
func isFlagOrFraction(v lua.LValue) bool {
	n, isNumber := v.(lua.LNumber)
	return v.Type() == lua.LTBool || isNumber && float64(n) != math.Trunc(float64(n))
}

// checkResult warns if an assertion passes only because v is not the actual result yet.
func (p *testRun) checkResult(l *lua.LState, assertion string, v lua.LValue) {
	switch {
	case v.Type() == lua.LTFunction:
		p.session.Warn(l, assertion+": got a function, which always passes; call it to check its result")
	case shell.IsAsyncCall(v):
		p.session.Warn(l, assertion+": got an asynchronous call, which always passes; use await to check its result")
	}
}

// checkIdentity warns if an object is compared with an object or a table, which ignores its state.
func (p *testRun) checkIdentity(l *lua.LState, assertion string) {
	a, b := l.Get(2), l.Get(3)
	if shell.IsObject(b) {
		a, b = b, a
	}
	if shell.IsObject(a) && (shell.IsObject(b) || b.Type() == lua.LTTable) {
		p.session.Warn(l, assertion+": an object is compared by identity, not by its state; compare its fields or the result of a query")
	}
}

// equal implements t:equal(got, want [, why]).
func (p *testRun) equal(l *lua.LState) int {
	p.checkOperands(l, "t:equal")
	p.checkIdentity(l, "t:equal")
	if got, want := l.Get(2), l.Get(3); !same(got, want) {
		p.raise(l, 4, "got %s, want %s", show(got), show(want))
	}
	return 0
}

// differ implements t:differ(got, other [, why]).
func (p *testRun) differ(l *lua.LState) int {
	p.checkOperands(l, "t:differ")
	p.checkIdentity(l, "t:differ")
	if written, _ := luacode.Written(l, 1); written > 3 && l.Get(2).Type() == lua.LTString && l.Get(4) != lua.LNil && same(l.Get(3), l.Get(4)) {
		p.session.Warn(l, "t:differ: the last two arguments are equal; if the first is the message, it goes last")
	}
	if l.Get(2).Type() != l.Get(3).Type() {
		p.checkResult(l, "t:differ", l.Get(2))
		p.checkResult(l, "t:differ", l.Get(3))
	}
	if got := l.Get(2); same(got, l.Get(3)) {
		p.raise(l, 4, "got %s, want a different value", show(got))
	}
	return 0
}

// truthy implements t:truthy(v [, why]), which returns v.
func (p *testRun) truthy(l *lua.LState) int {
	p.checkResult(l, "t:truthy", l.Get(2))
	p.checkMessage(l, "t:truthy", 2)
	if v := l.Get(2); !lua.LVAsBool(v) {
		p.raise(l, 3, "got %s, want a truthy value", show(v))
	}
	return shell.Return(l, l.Get(2))
}

// checkMessage warns if the message of an assertion on one value looks like a second value. The
// value is Lua argument n.
func (p *testRun) checkMessage(l *lua.LState, name string, n int) {
	if written, known := luacode.Written(l, 1); known && written <= n { // it is a further result of the checked call
		return
	}
	_, textFirst := l.Get(n).(lua.LString)
	site, known := luacode.CallAt(l, 1)
	switch kind := l.Get(n + 1).Type(); {
	case kind == lua.LTNumber || kind == lua.LTBool && textFirst:
		p.session.Warn(l, name+": the second argument is only a message, but is a "+kind.String()+"; the value comes first, and t:equal compares two")
	case textFirst && known && site.IsLiteral(n):
		p.session.Warn(l, name+": the value is a literal string, which is always true; the message goes last")
	}
}

// falsy implements t:falsy(v [, why]).
func (p *testRun) falsy(l *lua.LState) int {
	if written, known := luacode.Written(l, 1); known && written < 2 && l.GetTop() < 2 {
		p.session.Warn(l, "t:falsy: there is no value to check")
	}
	p.checkMessage(l, "t:falsy", 2)
	if l.Get(2) == lua.LFalse && l.Get(3) != lua.LNil { // the results of pcall
		if text := p.session.Text(l.Get(3)); mistake.MatchString(text) && (misnamed.MatchString(text) || strings.Contains(text, "no method '")) {
			p.session.Warn(l, "t:falsy accepted an error that looks like a mistake in the spec; if it is the expected one, use t:fails: "+text)
		}
	}
	if v := l.Get(2); lua.LVAsBool(v) {
		p.raise(l, 3, "got %s, want nil or false", show(v))
	}
	return 0
}

// near implements t:near(got, want, tolerance [, why]).
func (p *testRun) near(l *lua.LState) int {
	got, ok := l.Get(2).(lua.LNumber)
	want, most := l.CheckNumber(3), l.CheckNumber(4)
	if !ok || !(math.Abs(float64(got-want)) <= float64(most)) {
		p.raise(l, 5, "got %s, want %s with a tolerance of %s", show(l.Get(2)), show(want), show(most))
	}
	return 0
}

// fails implements t:fails([code or text,] f, ...), which returns the error.
func (p *testRun) fails(l *lua.LState) int {
	want, at := "", 2
	if s, ok := l.Get(2).(lua.LString); ok {
		want, at = string(s), 3
	}
	fn := l.CheckFunction(at)
	if !fn.IsG && fn.Proto.IsVarArg == 0 && l.GetTop() > at+int(fn.Proto.NumParameters) {
		p.session.Warn(l, "t:fails: the function has no parameter for the arguments after it; the expected error goes before the function")
	}
	earlier, assertions := p.asserted, p.assertions
	p.failedAssert = ""
	_, err := shell.Call(l, fn, shell.Args(l, at+1)...)
	var api *lua.ApiError
	if err == nil {
		p.raise(l, 0, "no error was raised%s", wanted(want))
	}
	if !errors.As(err, &api) {
		p.session.Raise(l, err)
	}
	raised, text := api.Object, p.session.Text(api.Object)
	switch assertion := p.asserted != "" && strings.HasSuffix(text, p.asserted); {
	case assertion && want != "" && strings.Contains(notMet, want) && strings.Contains(text, notMet): // the test asserts that something never happens
		p.asserted = earlier
	case assertion || text == skipping:
		l.Error(raised, 0)
	case !p.fits(raised, want):
		p.raise(l, 0, "got error %s%s", text, wanted(want))
	case crash.MatchString(text) && onlyInNames(text, want):
		p.session.Warn(l, "t:fails accepted an error that looks like a bug in the method, only because it contains '"+want+"': "+text)
	case misnamed.MatchString(text) && onlyInNames(text, want), missesMethod(text, want):
		p.session.Warn(l, "t:fails accepted an error that looks like a mistake in the spec, only because it contains '"+want+"': "+text)
	case onlyInUsage(text, want):
		p.session.Warn(l, "t:fails accepted an error that has '"+want+"' only in its list of the method's parameters: "+text)
	case want == "" && p.failedAssert != "" && strings.HasSuffix(text, p.failedAssert):
		p.session.Warn(l, "t:fails accepted a failed assert of the spec; if it is the expected error, pass a part of it as the first argument: "+text)
	case want == "" && mistake.MatchString(text), want == command.CodeNotFound.String() && strings.Contains(text, "no method '"):
		p.session.Warn(l, "t:fails accepted an error that looks like a mistake in the spec; if it is the expected one, pass a part of it as the first argument: "+text)
	case (want == "" || want == command.CodeScript.String()) && crash.MatchString(text):
		p.session.Warn(l, "t:fails accepted an error that looks like a bug in the method; if it is the expected one, pass a part of its message as the first argument: "+text)
	case want == "" && strings.HasPrefix(text, command.CodeBudget.String()+": "):
		p.session.Warn(l, "t:fails accepted an exceeded limit, which may be a bug in the method; if it is the expected error, pass \"budget\" as the first argument: "+text)
	case p.assertions == assertions && p.inSpec(fn) && hasAssertion(fn.Proto):
		p.session.Warn(l, "t:fails: the error came before the assertions in the function, so they did not run; move them after t:fails")
	}
	return shell.Return(l, raised)
}

var (
	// position matches the start of an error message, such as "lock.lua:12: ".
	position = regexp.MustCompile(`\S+\.lua:\d+(:\d+)?: `)
	// mistake matches the errors that a misspelt name or a wrong argument causes in client code.
	mistake = regexp.MustCompile(`^not_found: |^bad_argument: |^\S+\.lua:[\d:]+ (no object or variable|attempt to|bad argument|` + crashes + `|module \S+ not found|client \S+ has been killed|.*(called with a colon|can't be assigned))`)
	// misnamed matches those of them that are about a name, and names the names in them.
	misnamed = regexp.MustCompile(`no object or variable|has no method|called with a colon|attempt to [a-z ]+ a nil value`)
	names    = regexp.MustCompile(`'[^']*'|"[^"]*"|\w+[.:]\w+`)
	isWord   = regexp.MustCompile(`^\w+$`)
	// crash matches the errors that Lua itself raises in a method, as opposed to the method's own.
	crash = regexp.MustCompile(`^script: (\S+\.lua:[\d:]+|\w+:\w+:) (` + crashes + `)`)
)

// crashes matches the starts of the errors that the runtime raises for a bug in a function.
const crashes = `attempt to (index|call|compare|concatenate|perform|get length)|bad argument #|table index is (nil|NaN)|` +
	`'for' \w+( value)? must be a number|invalid value \(|invalid key to 'next'|invalid (capture|replacement|pattern|option)|malformed pattern|` +
	`wrong number of arguments|stack overflow|assignment to global|tables of the script can't be changed|a table sits in|` +
	`query methods can't change state|tables with a metatable can't be replicated|\S+: not available in`

// onlyInNames reports whether want is only a part of a name in an error, as when a test for "denied"
// uses the unknown variable denied_client.
func onlyInNames(text, want string) bool {
	return isWord.MatchString(want) && !strings.Contains(names.ReplaceAllString(text, ""), want)
}

// usageParameters matches the parameters with which built-in objects begin an error, as in
// "ledger:deposit(account, amount, key): no account bob".
var usageParameters = regexp.MustCompile(`\([\w, .]*\): `)

// onlyInUsage reports whether want is a word that an error has only among those parameters.
func onlyInUsage(text, want string) bool {
	return isWord.MatchString(want) && strings.Contains(text, want) && !strings.Contains(usageParameters.ReplaceAllString(text, ""), want)
}

// missesMethod reports whether an error is about a missing method, and the expected text is only in the
// object's name or in the hint, which names the other methods.
func missesMethod(text, want string) bool {
	complaint, _, found := strings.Cut(text, "' in ")
	return found && strings.HasPrefix(text, "not_found: no method '") && isWord.MatchString(want) && !strings.Contains(complaint, want)
}

// fits reports whether an error has the wanted code or contains the wanted string. The file name is
// searched only if want is a position. Otherwise "lock" would match every error from lock.lua.
func (p *testRun) fits(raised lua.LValue, want string) bool {
	if _, isCode := command.ParseCode(want); isCode {
		if c, ok := p.session.CallError(raised); ok {
			return c.Code.String() == want
		}
	}
	text := p.session.Text(raised)
	if !strings.Contains(want, ":") && !strings.Contains(want, ".lua") {
		text = position.ReplaceAllString(text, "")
	}
	return strings.Contains(text, want)
}

func wanted(want string) string {
	if want == "" {
		return ""
	}
	return ", want " + want
}

// eventually implements t:eventually(f [, seconds [, why]]), which returns f's results.
func (p *testRun) eventually(l *lua.LState) int {
	fn, within := l.CheckFunction(2), eventuallyDefault
	if l.Get(3) != lua.LNil {
		within = shell.Seconds(l, 3)
	}
	if kind := l.Get(4).Type(); kind == lua.LTNumber || kind == lua.LTBool || kind == lua.LTTable {
		p.session.Warn(l, "t:eventually: the third argument is only a message, but is a "+kind.String()+"; compare inside the function")
	}
	for end := p.world.Elapsed() + within; ; {
		values, err := shell.Call(l, fn)
		if api, ok := errors.AsType[*lua.ApiError](err); ok {
			l.Error(api.Object, 0)
		}
		if len(values) > 0 && lua.LVAsBool(values[0]) {
			p.checkResult(l, "t:eventually", values[0])
			if p.world.Elapsed() > end+eventuallySlack { // only a warning, since the condition may have held in time
				p.session.Warn(l, fmt.Sprintf("t:eventually: the function returned only after the limit of %v had passed, so that limit was not checked; don't wait inside it", within))
			}
			return shell.Return(l, values...)
		}
		if p.world.Elapsed() >= end {
			if returnsNothing(fn, map[*lua.LFunction]bool{}) {
				p.session.Warn(l, "t:eventually: the function returns nothing, so its condition can never be met; return the condition")
			}
			p.raise(l, 4, "%s %v", notMet, within)
		}
		p.pause(l, eventuallyEvery)
	}
}

// eventuallySlack is how late the last poll of t:eventually may return. It starts up to
// eventuallyEvery after the deadline, and its calls take time.
const eventuallySlack = 2 * time.Second

// fail implements t:fail([why]).
func (p *testRun) fail(l *lua.LState) int {
	p.stop(l, l.OptString(2, "failed"))
	return 0
}

// skip implements t:skip([why]).
func (p *testRun) skip(l *lua.LState) int {
	p.skipped = cmp.Or(l.OptString(2, ""), "no reason given")
	l.Error(lua.LString(skipping), 0)
	return 0
}
