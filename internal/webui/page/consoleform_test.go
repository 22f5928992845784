package page

import (
	"bytes"
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/syncsh/syncsh/internal/test/memnet"
)

// staleForms repeats its last response to a poll for methods from when isStale is set until a call arrives.
type staleForms struct {
	Asked
	isStale atomic.Bool
	last    atomic.Pointer[[]byte]
}

func (s *staleForms) Ask(ctx context.Context, request []byte) []byte {
	if bytes.Contains(request, []byte(`"op":"call"`)) {
		defer s.isStale.Store(false)
	}
	response := s.Asked.Ask(ctx, request)
	if !bytes.Contains(request, []byte(`"op":"methods"`)) {
		return response
	}
	if !s.isStale.Load() {
		s.last.Store(&response)
	}
	return *s.last.Load()
}

// A deploy swaps two parameters, and the user presses Enter before the form has followed. Nothing is called or
// previewed. The next press sends each value under its name.
func TestConsoleRefusesAnOutdatedForm(t *testing.T) {
	requireBrowser(t)
	t.Parallel()
	admin, _ := startShop(t)
	deployNotes := func(params string) {
		deployScript(t, admin, "notes.lua", `local Notes = object "notes"
			function Notes:init() self.said = {} end
			function Notes.replicated:note(`+params+`) table.insert(self.said, {from = from, to = to}) end`)
	}
	deployNotes("from, to")
	backend := &staleForms{Asked: newConsole(t, admin)}
	b := openBrowser(t, serveConsole(t, backend), 1280, 720, false)
	b.visit("methods/notes?method=note")
	b.fillField("from", "ann")
	b.fillField("to", "bob")
	for _, step := range [][2]string{{"to, from", "Preview"}, {"from, to", "Call"}} {
		backend.isStale.Store(true)
		deployNotes(step[0])
		b.clickButton("form", step[1])
		b.awaitText("form", "notes:note("+step[0]+")")
		b.awaitTrue(`!$("form").querySelector("[aria-busy=true]")`)
		checkLua(t, admin, `#notes.said == 0`)
		b.awaitText("result", "a deploy has changed the method, so it was not called")
	}
	b.checkFitsWindow("outdated-form")
	b.endDoublePress()
	b.clickButton("form", "Call")
	b.awaitText("result", "Applied")
	checkLua(t, admin, `table.equal(notes.said, {{from = "ann", to = "bob"}})`)
	b.checkNoConsoleErrors()
}

// A call is refused after any deploy that gives its texts another meaning, and after no other.
func TestCallComparesItsForm(t *testing.T) {
	t.Parallel()
	admin, _ := startShop(t)
	c := openConsole(t, admin)
	const source = `---@alias Id string
		local Notes = object "notes"
		--- Finds a note.
		---@param id Id
		function Notes.query:find(id) return id end`
	for _, row := range []struct {
		old, new  string
		isRefused bool
	}{
		{"Id string", "Id integer", true},
		{"Notes.query", "Notes.replicated", true},
		{"Finds a note", "Returns a note", false},
		{"return id", "return id, 1", false},
	} {
		deployScript(t, admin, "notes.lua", source)
		shown := must(c.methods(t.Context(), "notes", "find")).Form
		deployScript(t, admin, "notes.lua", strings.Replace(source, row.old, row.new, 1))
		_, err := c.call(t.Context(), call{Object: "notes", Method: "find", Args: []argument{{"id", "5", syntaxText}}, Shape: shown.Shape})
		if (err == errFormChanged) != row.isRefused || (err != nil && !row.isRefused) {
			t.Errorf("after a change to %q: got the error %v; want a refusal: %v", row.new, err, row.isRefused)
		}
	}
}

// A node without a quorum may have missed a deploy, so it can't confirm a form. The call is not sent.
func TestFormNeedsAQuorum(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		r := startOutageRig(t, 3)
		r.await(consoleRequest{Op: "methods", Name: "shop", Method: "fill"}, `"shape"`)
		request := fillRequest
		request.Call.Shape = must(r.console.methods(t.Context(), "shop", "fill")).Form.Shape
		r.Nodes[0].Kill()
		r.Nodes[1].Kill()
		if a := r.ask(request, nil); a.Unknown || !strings.HasPrefix(a.Problem, "The method was not called.") {
			t.Errorf("got the problem %q and an unknown outcome: %v; want a call that was not sent", a.Problem, a.Unknown)
		}
	})
}
