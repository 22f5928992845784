package rehearsal

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lazyregexp"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

// A tally compares the two outcomes of each call of a rehearsal, and counts them.
type tally struct {
	*Rehearsal
	machine     *luafsm.Machine // replays the original calls
	methods     map[string]*Method
	skipped     map[string]skipReason // the methods with an untried call, by definition:method
	untried     indexSet              // the commands that Untried counts
	only        indexSet              // see period
	all         []command.Script      // the given scripts
	rules       luafsm.Rules          // those of all scripts once the given ones are deployed
	reported    []command.Script      // those of them that the report is about
	edited      map[string]bool       // see editedScripts
	declared    map[string]string     // the declarations at the end, before or after the deploy
	latest      sample                // of the compared calls, if Migrates is set
	late        *luafsm.Machine       // see keepLateState
	earlier     earlier
	outdated    outdatedCounter
	firstDeploy firstDeploy

	wasRejected bool // the scripts could not be deployed on some state of the replay
}

// newTally returns a tally for the calls that m is about to replay. final is the setup after them.
func newTally(r *Rehearsal, m *luafsm.Machine, final luafsm.Setup, rules luafsm.Rules) *tally {
	return &tally{
		Rehearsal: r, machine: m, rules: rules, methods: map[string]*Method{}, skipped: map[string]skipReason{}, latest: sample{}, untried: indexSet{},
		outdated: outdatedCounter{Outdated: &r.Outdated, final: final},
	}
}

// A skipReason says why a call was not tried. A method has the greatest reason of its calls.
type skipReason int

const (
	predates   skipReason = iota + 1 // the state lacked an object of the scripts, or had an older version
	obstructed                       // by a migration, a rejected deploy, or the lack of another object
)

// compare implements luafsm.Rehearsed.
func (t *tally) compare(index uint64, cmd []byte, now *luafsm.Outcome, was luafsm.Outcome) {
	c, _ := command.Decode(cmd)
	_, isUndo := c.Undo()
	staysIdle := func() bool {
		return now == nil || (!fired(*now) && (t.Migrates || now.State == was.State))
	}
	switch {
	case was.NotRun, isUndo: // it would match with any scripts
	case t.only != nil && !t.only.has(index):
	case c.Kind == command.Tick && !fired(was) && staysIdle():
	case c.Kind == command.Create && (now == nil || decode(now.Result).Code == decode(was.Result).Code): // a new init may set other fields
		if now != nil && !t.Migrates && now.State != was.State {
			t.Creates++
		}
	case now == nil || postponed(*now) || postponed(was) || tooEarly(t.machine, &t.Deployed, *now, was):
		reason := obstructed
		beforeMigration := t.Migrates && (t.earlier.current || index <= uint64(t.earlier.skipTo))
		if beforeMigration || (!t.Migrates && !t.machine.Fits()) {
			reason = predates
		}
		t.skip(index, c, reason)
	case t.irrelevant(c, *now, was):
		t.skip(index, c, predates)
	default:
		method := methodOf(t.methods, c)
		if c.Kind == command.Call && method.definition == "" {
			method.definition = t.definition(c.Object)
		}
		method.add(index, t.machine.Clock(), cmd, *now, was, !t.Migrates)
		if !method.OneOff() {
			t.outdated.add(index, was.Setup)
		}
		if t.Migrates && t.latest.add(method, c, index, *now, was) {
			t.Unsampled++
		}
	}
}

// skip counts a command that was not tried.
func (t *tally) skip(index uint64, c command.Command, reason skipReason) {
	t.untried.add(index)
	t.Untried++
	if c.Kind == command.Call {
		name := t.definition(c.Object) + ":" + c.Method
		t.skipped[name] = max(t.skipped[name], reason)
	}
}

// definition returns the name of the object that defines an object's methods.
func (t *tally) definition(object string) string {
	o, _ := t.Deployed.Object(object) // missing if it was dropped later
	return cmp.Or(o.Prototype, o.Name, t.machine.Prototype(object))
}

// sortedMethods returns the methods by name, each with its most severe difference first.
func (t *tally) sortedMethods() []*Method {
	for _, m := range t.methods {
		slices.SortFunc(m.Differences, func(a, b *Difference) int {
			return cmp.Or(cmp.Compare(slices.Index(kinds, a.Kind), slices.Index(kinds, b.Kind)), cmp.Compare(a.Index, b.Index))
		})
	}
	return slices.SortedFunc(maps.Values(t.methods), func(a, b *Method) int { return strings.Compare(a.Name, b.Name) })
}

// fired reports whether a tick ran a timer, successfully or not.
func fired(tick luafsm.Outcome) bool {
	result := decode(tick.Result)
	r := codec.NewReader(result.Values)
	return result.Code != command.CodeOK || (r.Len() > 0 && r.Uint() > 0)
}

// postponed reports whether a call was rejected because of a stepwise migration.
func postponed(call luafsm.Outcome) bool { return decode(call.Result).Code == command.CodeOverloaded }

// nilGlobal matches the name of the global in an error about a nil value.
var nilGlobal = lazyregexp.New(`a nil value \(global '(\w+)`)

// tooEarly reports whether a call fails only now, and for lack of an object that m does not have
// yet, but that is among the deployed ones.
func tooEarly(m *luafsm.Machine, deployed *command.Description, now, was luafsm.Outcome) bool {
	if bytes.Equal(now.Result, was.Result) {
		return false
	}
	name := nilGlobal.FindStringSubmatch(decode(now.Result).Message)
	if name == nil {
		return false
	}
	_, later := deployed.Object(name[1])
	return later && !m.Has(name[1])
}

func methodOf(methods map[string]*Method, c command.Command) *Method {
	name := "timers"
	switch c.Kind {
	case command.Call:
		name = c.Object + ":" + c.Method
	case command.Create:
		name = "create"
	case command.Exec:
		name = command.ChunkName
	}
	m := methods[name]
	if m == nil {
		m = &Method{Name: name}
		methods[name] = m
	}
	return m
}

// add records one call's new and original outcomes. If the states argument is true, it also
// compares the resulting states, and otherwise only the events.
func (m *Method) add(index uint64, clock int64, cmd []byte, now, was luafsm.Outcome, states bool) {
	m.Calls++
	m.Was += was.Steps
	m.Now += now.Steps
	m.Most = max(m.Most, now.Steps)
	m.succeeded = m.succeeded || decode(was.Result).Code == command.CodeOK || decode(now.Result).Code == command.CodeOK
	var kind Kind
	var text string
	if !bytes.Equal(now.Result, was.Result) {
		kind, text = differ(now.Result, was.Result)
	}
	switch {
	case kind != "":
	case states && now.State != was.State:
		kind = OtherState
	case now.Events != was.Events:
		kind = OtherEvents
	default:
		return
	}
	m.record(kind, text, index, clock, cmd, now, was)
}

// record counts a call that differs, and keeps it as the example if it is the first of its group.
func (m *Method) record(kind Kind, text string, index uint64, clock int64, cmd []byte, now, was luafsm.Outcome) {
	timer := now.Timer
	if timer.Method == "" {
		timer = was.Timer
	}
	g := group{kind, errorPattern(text), timer.Method}
	d := m.difference(g)
	if d == nil {
		d = &Difference{
			Kind: kind, Error: clipError(text), Index: index, Clock: clock, group: g,
			Command: bytes.Clone(cmd), Was: bytes.Clone(was.Result), Is: bytes.Clone(now.Result),
		}
		if timer.Method != "" {
			d.Timer = command.AppendCall(nil, 0, 0, timer.Object, timer.Method, timer.Args)
		}
		m.Differences = append(m.Differences, d)
	}
	d.Calls++
	d.Error = maskVarying(d.Error, text)
	d.latest = keepLatest(d.latest, sampled{method: m, index: raft.Index(index), was: bytes.Clone(was.Result)})
}

// A group identifies a Difference among those of a method.
type group struct {
	kind    Kind
	pattern string // see errorPattern
	timer   string // the name of the timers' method, for ticks
}

// difference returns the group of calls that differ in the given way, or nil.
func (m *Method) difference(g group) *Difference {
	if i := slices.IndexFunc(m.Differences, func(d *Difference) bool { return d.group == g }); i >= 0 {
		return m.Differences[i]
	}
	return nil
}

// differ compares two results, ignoring script line numbers in errors. The returned text is
// that of the error, if there is one.
func differ(now, was []byte) (kind Kind, text string) {
	a, b := decode(now), decode(was)
	switch {
	case a.Code == command.CodeOK && b.Code == command.CodeOK:
		if !bytes.Equal(a.Values, b.Values) {
			return OtherResult, ""
		}
		return "", ""
	case b.Code == command.CodeOK:
		return FailsNow, errorText(a)
	case a.Code == command.CodeOK:
		return WorksNow, errorText(b)
	case a.Code != b.Code || withoutLines(a.Message) != withoutLines(b.Message) || !bytes.Equal(a.Value, b.Value):
		return OtherError, errorText(a)
	}
	return "", ""
}

func decode(result []byte) command.Result {
	d := codec.NewDecoder(result)
	r, _ := command.DecodeResult(&d) // the state machine encoded it
	return r
}

var (
	lines   = lazyregexp.New(`[^ :]+\.lua:\d+(:\d+)?: `)
	numbers = lazyregexp.New(`\d+(\.\d+)?|#`) // masked or not
)

func withoutLines(message string) string { return lines.ReplaceAllString(message, "") }

func errorText(r command.Result) string { return r.Code.String() + ": " + withoutLines(r.Message) }

// errorPattern returns what the errors of one group share: their text without its numbers.
func errorPattern(text string) string { return clipError(numbers.ReplaceAllString(text, "#")) }

func clipError(text string) string {
	const most = 200
	return text[:min(len(text), most)]
}

// maskVarying replaces those numbers in the heading of a group by # that differ in another of its errors.
func maskVarying(heading, text string) string {
	others := numbers.FindAllString(clipError(text), -1)
	i := -1
	return numbers.ReplaceAllStringFunc(heading, func(number string) string {
		i++
		if i < len(others) && others[i] == number {
			return number
		}
		return "#"
	})
}
