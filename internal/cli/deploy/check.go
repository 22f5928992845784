package deploy

import (
	"context"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/lint"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

// Check returns the reasons why a new cluster would reject a deploy of the scripts, and the
// warnings about them. It needs no cluster: it runs the deploy on an empty state machine.
func Check(scripts []command.Script) (findings, warnings []luafsm.Finding) {
	findings = append(lint.Check(scripts, nil), lint.MissingModules(scripts)...)
	warnings = slices.Concat(lint.Warnings(scripts), lint.Cursors(scripts), lint.Results(scripts))
	if len(findings) > 0 {
		return findings, warnings
	}
	for _, s := range scripts {
		if !namesObject(s) && !lint.IsModule(s) {
			findings = append(findings, luafsm.Finding{File: s.Name, Line: 1, Col: 1, Text: lint.NoObject})
		}
	}
	rejected, more := tryAlone(scripts, nil)
	if len(rejected) > 0 {
		// The cluster may have raised its limits, so exceeding a default is only a warning.
		if still, _ := tryAlone(scripts, raisedLimits); len(still) == 0 {
			for _, f := range rejected {
				f.Text = "the default settings reject this: " + f.Text
				more = append(more, f)
			}
			rejected = nil
		}
	}
	findings = append(findings, rejected...)
	warnings = slices.DeleteFunc(warnings, func(w luafsm.Finding) bool { // a strict object turns them into errors
		return slices.ContainsFunc(rejected, func(f luafsm.Finding) bool {
			return f.File == w.File && f.Line == w.Line && strings.Contains(f.Text, w.Text)
		})
	})
	more = slices.DeleteFunc(more, func(f luafsm.Finding) bool { return slices.Contains(warnings, f) })
	return findings, append(warnings, more...)
}

// Warnings returns the linter's warnings about scripts that are to be deployed. It fetches the
// modules that they require but don't include, and the users of modules, because those may declare
// their types.
func Warnings(ctx context.Context, c Describer, scripts []command.Script) ([]luafsm.Finding, error) {
	if len(lint.MissingModules(scripts)) == 0 && !slices.ContainsFunc(scripts, OnlyModule) {
		return lint.Warnings(scripts), nil
	}
	d, err := c.Describe(ctx)
	if err != nil {
		return nil, err
	}
	names := ScriptNames(scripts)
	all := lint.WithRelated(scripts, d.Scripts)
	return slices.DeleteFunc(lint.Warnings(all), func(f luafsm.Finding) bool { return !slices.Contains(names, f.File) }), nil
}

// raisedLimits are generous settings, under which an infinite loop still ends in seconds.
var raisedLimits = map[string]float64{
	"instructions": 5e7, "deploy_instructions": 1e8, "script_bytes": 1 << 20, "call_bytes": 256 << 20, "string_bytes": 64 << 20,
}

// tryAlone deploys scripts on an empty state machine with the given settings. It returns the
// errors, or else the calls between the scripts that would fail, the missing fields of modules, the
// methods that loading leaves undefined, the unknown names in local methods, the hidden requires, and
// the results of init.
func tryAlone(scripts []command.Script, settings map[string]float64) (rejected, broken []luafsm.Finding) {
	m := luafsm.NewCurrent(luafsm.Options{})
	for name, value := range settings {
		data := command.AppendBatch(nil, command.BatchHead{}, command.AppendSetting(nil, 0, 0, name, value))
		m.Apply(raft.Entry{Index: m.Index() + 1, Span: 1, Kind: raft.EntryBatch, Data: data}, &luafsm.Results{})
	}
	trial := m.Try(command.AppendDeploy(nil, 0, 0, scripts), time.Now().UnixMilli(), false)
	d := codec.NewDecoder(trial.Result)
	result, _ := command.DecodeResult(&d) // the state machine encoded it
	if result.Code != command.CodeOK {
		return findingsIn(result.Message, scripts), nil
	}
	lines, broken := lint.BrokenCalls(&trial)
	for _, line := range lines {
		broken = append(broken, findingsIn(lint.CallOf(line), scripts)...)
	}
	if len(trial.Discarded) > 0 {
		broken = append(broken, lint.Discarded(&trial, lint.Arguments(scripts))...)
	}
	return nil, slices.Concat(broken, lint.Unresolved(scripts, trial.After), lint.HiddenRequires(scripts, trial.After))
}

var position = regexp.MustCompile(`^([^\s:]+):(\d+):(?:(\d+):)? (.*)`)

// findingsIn splits an error message into findings, one for each line that starts with a
// position. Text before the first such line is attributed by blamedFor.
func findingsIn(message string, scripts []command.Script) (findings []luafsm.Finding) {
	for line := range strings.SplitSeq(message, "\n") {
		switch m := position.FindStringSubmatch(line); {
		case m != nil:
			number, _ := strconv.Atoi(m[2])
			column, _ := strconv.Atoi(m[3]) // 0 if absent
			findings = append(findings, luafsm.Finding{File: m[1], Line: number, Col: max(column, 1), Text: m[4]})
		case len(findings) == 0:
			findings = append(findings, luafsm.Finding{File: blamedFor(line, scripts), Line: 1, Col: 1, Text: line})
		default:
			findings[len(findings)-1].Text += " " + line
		}
	}
	return findings
}

// blamedFor returns the name of the script that a message without a position is about: the one
// that defines the object that the message starts with, or else the first.
func blamedFor(message string, scripts []command.Script) string {
	object := message[:max(strings.IndexAny(message, ".:[ "), 0)]
	for _, s := range scripts {
		if w, _ := WordsOf(s.Source); w.Objects[object] {
			return s.Name
		}
	}
	return scripts[0].Name
}
