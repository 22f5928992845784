package past

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/lint"
	"github.com/syncsh/syncsh/luafsm"
)

// Outdated reports how the conditions of a rehearsal differ from today's. Each call runs with the
// other scripts and the settings of its time, so that only the given scripts cause differences.
type Outdated struct {
	// Changes names what has changed since some call ran, such as "bank.lua" or "setting nesting".
	// It leaves out new scripts and raised limits.
	Changes []string
	Calls   uint64 // the number of such calls
	Until   uint64 // the index of the last one
	// Untested has the changes that came after the last call of a method that they may affect.
	Untested []Untested
	// OverBudget lists the methods with a call that succeeded, but took more steps than Instructions.
	OverBudget   []Cost
	Instructions uint64 // today's setting
}

// Untested lists the methods that run the given scripts, but not once after a change that matters to them.
type Untested struct {
	Change  string
	Methods []string
}

// A Cost is the greatest number of steps that a call of a method took.
type Cost struct {
	Name  string
	Steps uint64
}

const (
	settingPrefix      = "setting "
	instructionSetting = "instructions"
	quotaSetting       = "state_bytes"
)

// callLimits are the settings that limit a logged call. The quota is none: it limits the state.
var callLimits = []string{"call_bytes", instructionSetting, "message_bytes", "nesting", "string_bytes"}

// deployLimits are the settings that limit only a deploy.
var deployLimits = []string{"deploy_instructions", "script_bytes"}

// setups records the scripts and settings under which the calls of a rehearsal ran.
type setups struct {
	today   luafsm.Setup
	budget  uint64 // today's instructions
	periods []*period
	last    map[*Method]*period // that of each method's last call that succeeded with the new scripts
	most    map[*Method]uint64  // the steps of its most expensive such call that exceeds today's budget

	current luafsm.Setup // of the last period
}

// A period is a series of calls under one setup. It keeps only how that differs from today's, since
// a long history may have many large scripts.
type period struct {
	calls, until uint64
	budget       uint64
	changed      []string // as in Outdated.Changes
	lacks        []string // the scripts that were deployed later
}

// newSetups returns an empty record. The machine has the state at the end of the rehearsal, which
// stands in for the latest state if that can't be read.
func (p *Past) newSetups(ctx context.Context, m *luafsm.Machine) (*setups, error) {
	if m.Index() < p.last {
		if latest, err := p.At(ctx, uint64(p.last)); err == nil {
			m = latest
		} else if ctx.Err() == nil {
			p.doubt("could not check whether scripts or settings have changed after index %d: %v", m.Index(), err)
		}
	}
	today := m.Setup()
	return &setups{today: today, budget: settingOf(today, instructionSetting), last: map[*Method]*period{}, most: map[*Method]uint64{}}, ctx.Err()
}

func settingOf(s luafsm.Setup, name string) uint64 { return uint64(settingInfo(s, name).Value) }

func settingInfo(s luafsm.Setup, name string) command.SettingInfo {
	for _, info := range s.Settings() {
		if info.Name == name {
			return info
		}
	}
	return command.SettingInfo{}
}

// quotaLowered reports whether today's quota is the lower one, where 0 means none. It ignores the
// first default, which every new cluster gets only after it has started.
func quotaLowered(then, today luafsm.Setup) bool {
	was, is := settingInfo(then, quotaSetting), settingInfo(today, quotaSetting)
	if was.Value == 0 {
		return is.Value != is.Default
	}
	return is.Value != 0 && is.Value < was.Value
}

// add records a compared call of m.
func (s *setups) add(m *Method, index uint64, now, was luafsm.Outcome) {
	if m.OneOff() {
		return
	}
	if len(s.periods) == 0 || was.Setup != s.current {
		s.current, s.periods = was.Setup, append(s.periods, s.periodOf(was.Setup))
	}
	p := s.periods[len(s.periods)-1]
	p.calls, p.until = p.calls+1, index
	if decode(now.Result).Code != command.CodeOK {
		return
	}
	s.last[m] = p
	if p.budget > s.budget && now.Steps > s.budget {
		s.most[m] = max(s.most[m], now.Steps)
	}
}

func (s *setups) periodOf(then luafsm.Setup) *period {
	p := &period{budget: settingOf(then, instructionSetting)}
	had := map[string]bool{}
	for _, script := range then.Scripts() {
		if had[script.Name] = true; !slices.Contains(s.today.Scripts(), script) {
			p.changed = append(p.changed, script.Name)
		}
	}
	for _, script := range s.today.Scripts() {
		if !had[script.Name] {
			p.lacks = append(p.lacks, script.Name)
		}
	}
	for _, name := range slices.Concat(callLimits, deployLimits) {
		if settingOf(s.today, name) < settingOf(then, name) {
			p.changed = append(p.changed, settingPrefix+name)
		}
	}
	if quotaLowered(then, s.today) {
		p.changed = append(p.changed, settingPrefix+quotaSetting)
	}
	if then.Version() != s.today.Version() {
		p.changed = append(p.changed, "machine version")
	}
	return p
}

// outdated sums up the record. The calls ran with the scripts in replaced, which are the given ones and
// their modules, as d describes them.
func (s *setups) outdated(d *command.Description, given, replaced []command.Script, methods []*Method) Outdated {
	o := Outdated{Instructions: s.budget}
	for _, p := range s.periods {
		for _, script := range replaced {
			same := func(name string) bool { return name == script.Name }
			p.changed, p.lacks = slices.DeleteFunc(p.changed, same), slices.DeleteFunc(p.lacks, same)
			if !slices.Contains(given, script) && !slices.Contains(s.today.Scripts(), script) {
				p.changed = append(p.changed, script.Name)
			}
		}
		if len(p.changed) > 0 {
			o.Calls, o.Until, o.Changes = o.Calls+p.calls, p.until, append(o.Changes, p.changed...)
		}
	}
	slices.Sort(o.Changes)
	o.Changes = slices.Compact(o.Changes)

	uses, untested := newUses(d), map[string][]string{}
	for _, m := range methods {
		p := s.last[m]
		if p == nil || len(p.changed)+len(p.lacks) == 0 && s.most[m] == 0 {
			continue
		}
		runs := uses.runBy(m, given)
		if !slices.ContainsFunc(given, func(script command.Script) bool { return runs[script.Name] }) {
			continue
		}
		if s.most[m] > 0 {
			o.OverBudget = append(o.OverBudget, Cost{m.Name, s.most[m]})
		}
		for _, change := range slices.Concat(p.changed, p.lacks) {
			if runs[change] || isUnmeasuredLimit(change) {
				untested[change] = append(untested[change], m.Name)
			}
		}
	}
	for _, change := range slices.Sorted(maps.Keys(untested)) {
		o.Untested = append(o.Untested, Untested{change, untested[change]})
	}
	return o
}

// isUnmeasuredLimit reports whether a change lowers a limit on a call whose use of it is not known.
func isUnmeasuredLimit(change string) bool {
	name, isSetting := strings.CutPrefix(change, settingPrefix)
	return isSetting && name != instructionSetting && slices.Contains(callLimits, name)
}

// nilGlobal matches the name of the global in an error about a nil value.
var nilGlobal = regexp.MustCompile(`a nil value \(global '(\w+)`)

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

// uses finds the scripts whose code a method may run. It follows modules, and objects by their names.
type uses struct {
	d      *command.Description
	direct map[string][]string // by script, as far as it has been needed
}

func newUses(d *command.Description) uses { return uses{d, map[string][]string{}} }

// runBy returns the names of the scripts that m may run. Timers and creates, which are not told
// apart by object, count as methods of the given scripts.
func (u uses) runBy(m *Method, given []command.Script) map[string]bool {
	var todo []string
	if object, _, isCall := strings.Cut(m.Name, ":"); isCall {
		todo = append(u.scriptsOf(object), u.scriptsOf(m.definition)...)
	} else {
		todo = slices.Collect(maps.Keys(withDependents(u.d.Scripts, given)))
	}
	runs := map[string]bool{}
	for ; len(todo) > 0; todo = todo[1:] {
		if !runs[todo[0]] {
			runs[todo[0]] = true
			todo = append(todo, u.usedBy(todo[0])...)
		}
	}
	return runs
}

// scriptsOf returns the scripts that define an object and its prototype.
func (u uses) scriptsOf(object string) []string {
	o, ok := u.d.Object(object)
	if !ok {
		return nil
	}
	prototype, _ := u.d.Object(cmp.Or(o.Prototype, o.Name))
	return []string{o.Script, prototype.Script}
}

func (u uses) usedBy(script string) []string {
	names, known := u.direct[script]
	if i := slices.IndexFunc(u.d.Scripts, func(s command.Script) bool { return s.Name == script }); !known && i >= 0 {
		for _, r := range lint.Requires(u.d.Scripts[i]) {
			names = append(names, r.Module+".lua")
		}
		for _, name := range lint.Globals(u.d.Scripts[i]) {
			names = append(names, u.scriptsOf(name)...)
		}
		u.direct[script] = names
	}
	return names
}
