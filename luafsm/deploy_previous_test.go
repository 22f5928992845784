package luafsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

// formatDeployHistory formats the deploy history. For each deploy it shows the script's name, the
// log index, the user, and the length of the script's previous source.
func (r *rig) formatDeployHistory() string {
	r.t.Helper()
	d := codec.NewDecoder(r.query(command.AppendDeploymentsQuery(nil, true)).Values)
	d.ArrayLen()
	list, err := command.DecodeDeployments(&d)
	if err != nil {
		r.t.Fatal(err)
	}
	var lines []string
	for _, l := range list {
		lines = append(lines, fmt.Sprintf("%s %d %q %d", l.Script, l.Index, l.By, len(l.Previous)))
	}
	return strings.Join(lines, ", ")
}

func TestDeployHistory(t *testing.T) {
	r := newRig(t)
	a1, a2 := []command.Script{{Name: "a.lua", Source: `object "a"`}}, []command.Script{{Name: "a.lua", Source: `object "a" -- 2`}}
	r.apply(setUser("anna", 1, "deploy"))
	for _, c := range []struct {
		cmd             []byte
		result, history string
	}{
		{command.AppendReplace(nil, a2, a1), "bad_argument: a.lua" + command.Conflict, ""},
		{command.AppendStartup(nil, "n1", a1), "a: new, version 1 (a.lua)", `a.lua 3 "node n1" 0`},
		{command.AppendReplace(nil, []command.Script{{Name: "a.lua"}}, a2), "bad_argument: a.lua" + command.Conflict, `a.lua 3 "node n1" 0`},
		{r.wrapAsUser("anna", command.AppendReplace(nil, a1, a2)), "", `a.lua 5 "anna" 10`},
		{command.AppendReplace(nil, a1, a1), "bad_argument: a.lua" + command.Conflict, `a.lua 5 "anna" 10`},
		{command.AppendDeploy(nil, 0, 0, a2), "", `a.lua 5 "anna" 10`},
		{command.AppendSetting(nil, 0, 0, "state_bytes", 1), "", `a.lua 5 "anna" 10`},
		{command.AppendDeploy(nil, 0, 0, a1), "", `a.lua 9 "" 15`},
		{command.AppendDrop(nil, 0, 0, "a"), "", ""},
	} {
		got := show(r.apply(c.cmd)[0])
		r.m = restored(t, r.m)
		if got != c.result || r.formatDeployHistory() != c.history {
			t.Errorf("index %d: %q with history %q, want %q with %q", r.m.Index(), got, r.formatDeployHistory(), c.result, c.history)
		}
	}
}

func TestPreviousSourcesAreBounded(t *testing.T) {
	r := newRig(t)
	r.apply(command.AppendSetting(nil, 0, 0, "script_bytes", 1<<20))
	large := "return 1 --" + strings.Repeat("x", previousBytesMax/5)
	for i := range 5 {
		r.mustDeploy(fmt.Sprint(i), large)
		r.mustDeploy(fmt.Sprint(i), "return 2")
	}
	if got, want := r.formatDeployHistory(), fmt.Sprintf(`0 3 "" 0, 1 5 "" %d, 2 7 "" %[1]d, 3 9 "" %[1]d, 4 11 "" %[1]d`, len(large)); got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

// Version 3 of the state machine added per-method permissions, object(self), strict objects and the
// replace command. These features must not work under version 2, so that older log entries replay
// unchanged. After the upgrade they must take effect, even in a script or permission that was
// stored before it.
func TestVersion3FeaturesAcrossUpgrade(t *testing.T) {
	r := newRigV1(t)
	source := `local A = object "a" function A.replicated:name() return object(self) end`
	r.apply(command.AppendUpgrade(nil, 2), setUser("anna", 1, "call:a.name"))
	r.mustDeploy("a.lua", source)
	attempts := func() string {
		return strings.Join([]string{
			r.applyAsUser("anna", command.AppendCall(nil, 0, 0, "a", "name", nil)), show(r.call("a", "name")),
			show(r.deploy("s.lua", `object("s", {strict = true})`)),
			show(r.apply(command.AppendReplace(nil, nil, []command.Script{{Name: "a.lua", Source: source + "\n"}}))[0]), r.formatDeployHistory(),
		}, "\n")
	}
	if got, want := attempts(), `denied: anna may not call a
script: a.lua:1: object: objects are defined when the script is loaded, not by methods
script: s.lua:1: object s: unknown option 'strict'
bad_argument: unreadable command: replace needs machine version 3
`; got != want {
		t.Errorf("version 2:\n%s", got)
	}
	r.apply(command.AppendUpgrade(nil, 3))
	if got, want := attempts(), fmt.Sprintf("a\na\ns: new, version 1 (s.lua)\n\na.lua 12 \"\" %d, s.lua 11 \"\" 0", len(source)); got != want {
		t.Errorf("version 3:\n%s", got)
	}
}
