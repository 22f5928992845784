package deploy

import (
	"errors"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/lazyregexp"
	"github.com/syncsh/syncsh/luafsm"
)

// A Rerun returns the user's command line with more scripts.
type Rerun func(scripts []string) string

// HintBuiltIns adds a hint to the first error about each built-in object that the given scripts use, but don't
// include. The hint's command includes all such objects.
func HintBuiltIns(found []diag.Diagnostic, given []command.Script, rerun Rerun) {
	var missing []string
	var hinted []*diag.Diagnostic
	for i, d := range found {
		name := missingBuiltIn(luafsm.Finding{File: d.File, Line: d.Line, Col: d.Col, Text: d.Text}, given)
		if name != "" && d.Code == diag.InvalidScript && !slices.Contains(missing, name) {
			missing = append(missing, name)
			hinted = append(hinted, &found[i])
		}
	}
	for _, d := range hinted {
		d.Text += builtInHint(missing, rerun)
	}
}

// ExplainMissingBuiltIns is like HintBuiltIns, for the error of a deploy.
func ExplainMissingBuiltIns(err error, given []command.Script, rerun Rerun) {
	failed, ok := errors.AsType[*command.Error](err)
	if !ok {
		return
	}
	var missing []string
	var hinted []int
	lines := strings.Split(failed.Message, "\n")
	for i, line := range lines {
		if !position.MatchString(line) {
			continue
		}
		if name := missingBuiltIn(findingsIn(line, given)[0], given); name != "" && !slices.Contains(missing, name) {
			missing = append(missing, name)
			hinted = append(hinted, i)
		}
	}
	for _, i := range hinted {
		lines[i] += builtInHint(missing, rerun)
	}
	failed.Message = strings.Join(lines, "\n")
}

func builtInHint(missing []string, rerun Rerun) string {
	return "; if you mean the built-in object, include it: " + rerun(slices.Sorted(slices.Values(missing)))
}

// objectUse matches a name that is used like an object.
var objectUse = lazyregexp.New(`^(\w+)\s*[.:]`)

// missingBuiltIn returns the unknown name that f reports if that is a built-in object's, and otherwise "".
func missingBuiltIn(f luafsm.Finding, given []command.Script) string {
	use := objectUse.FindStringSubmatch(textAtUnknownName(f, given))
	if use == nil || slices.Contains(ScriptNames(given), use[1]+".lua") || !IsBuiltIn(".", use[1]) {
		return ""
	}
	return use[1]
}

// textAtUnknownName returns the source from the unknown name that f reports to the end of the next line, or ""
// if f is another finding.
func textAtUnknownName(f luafsm.Finding, given []command.Script) string {
	i := slices.Index(ScriptNames(given), f.File)
	if i < 0 || !strings.HasPrefix(f.Text, "unknown name ") {
		return ""
	}
	lines := strings.Split(given[i].Source, "\n")
	if f.Line < 1 || f.Line > len(lines) || f.Col < 1 || f.Col > len(lines[f.Line-1]) {
		return ""
	}
	return strings.Join(lines[f.Line-1:min(f.Line+1, len(lines))], "\n")[f.Col-1:]
}
