package luafsm

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/scripts"
)

// relayScript is a script whose object forwards calls to another object in several ways. OBJECT is
// a placeholder for the target's name. The script is designed to reveal two kinds of bug in the
// target's methods. It catches errors with pcall, to reveal a method that changes the state and
// then fails. And after a call it modifies the tables in the arguments and results, to reveal a
// method that shares tables with its caller.
const relayScript = `local Relay = object "relay"
local function ruin(...)
  for i = 1, select("#", ...) do
    local t = select(i, ...)
    if type(t) == "table" then
      for _, v in pairs(t) do ruin(v) end
      t.ruined = true
    end
  end
end
local function pack(...) return {n = select("#", ...), ...} end
local function finish(given, ...)
  local results = copy(pack(...))
  ruin(given, ...)
  return unpack(results, 1, results.n)
end
local function caught(ok, ...)
  if ok then return ... end
  return "caught", ...
end
for i, kind in ipairs({Relay.replicated, Relay.query}) do
  local prefix = i == 1 and "r_" or "q_"
  kind[prefix .. "tail"] = function(self, method, ...) return OBJECT[method](OBJECT, ...) end
  kind[prefix .. "pcall"] = function(self, method, ...) return finish({...}, caught(pcall(OBJECT[method], OBJECT, ...))) end
  kind[prefix .. "callback"] = function(self, method, ...)
    local given, results = pack(...), nil
    string.gsub("x", "x", function() results = pack(OBJECT[method](OBJECT, unpack(given, 1, given.n))) end)
    return finish(given, unpack(results, 1, results.n))
  end
end
`

// runRelayed deploys the built-in script s, and runs the given lines from its test transcript in
// testdata/library. It returns all the output, including the final state. relayMode selects how the
// object "relay" forwards each call: "tail", "pcall" or "callback". If it is empty, the calls are
// made directly. The name of each method that was called is added to calledMethods.
func runRelayed(t *testing.T, r *rig, s command.Script, lines []string, relayMode string, calledMethods map[string]bool) (out []string) {
	name := strings.TrimSuffix(s.Name, ".lua")
	d := &docRun{t: t, rig: r}
	r.expect("deploy", fmt.Sprint(strings.Count(r.deployAll(s.Name, s.Source, "relay.lua", strings.ReplaceAll(relayScript, "OBJECT", name)), ": new")), "2")
	for i, line := range append(lines, "# events", "> "+name) {
		if !isCommand(line) || line == "# timers" {
			continue
		}
		command := line
		if m := docCall.FindStringSubmatch(line[2:]); m != nil && line[0] == '>' && m[1] == name {
			calledMethods[m[2]] = true
			if mt := r.m.prog.defs[name].methods[m[2]]; relayMode != "" && mt != nil && mt.kind != kindLocal && !mt.private() {
				prefix := map[bool]string{true: "q_", false: "r_"}[mt.kind == kindQuery]
				command = fmt.Sprintf("> relay:%s%s(%s)", prefix, relayMode, strings.TrimSuffix(fmt.Sprintf("%q, %s", m[2], m[3]), ", "))
			}
		}
		got := d.command(i+1, command)
		if len(got) == 2 && got[0] == `"caught"` {
			got = []string{"script: " + unquote(got[1])}
		}
		if len(got) == 1 && (strings.HasPrefix(got[0], "script: ") || strings.HasPrefix(got[0], "bad_argument: ")) {
			got = []string{"refused"} // a client's types are checked by the annotations, and a method's by hand
		}
		r.tick()
		out = append(out, fmt.Sprintf("%s: %q, %d timers", line, got, r.timers()))
	}
	return out
}

// It must not matter whether a built-in object's public method is called by a client or by another object.
// The results, events, timers and state must be the same in both cases.
func TestLibraryFromAnotherObject(t *testing.T) {
	effort.Long(t)
	for _, s := range effort.Sample(scripts.All(), 8, 2) {
		name := strings.TrimSuffix(s.Name, ".lua")
		t.Run(name, func(t *testing.T) {
			b, err := os.ReadFile("testdata/library/" + name + ".txt")
			if err != nil {
				t.Fatal(err)
			}
			lines, called, direct := slices.Clip(strings.Split(string(b), "\n")), map[string]bool{}, newRig(t)
			want := runRelayed(t, direct, s, lines, "", called)
			for _, way := range []string{"tail", "pcall", "callback"} {
				for i, got := range runRelayed(t, newRig(t), s, lines, way, called) {
					if got != want[i] {
						t.Fatalf("%s:\n got %s\nwant %s", way, got, want[i])
					}
				}
			}
			for _, m := range direct.m.prog.defs[name].order {
				if m.kind != kindLocal && !m.private() && !called[m.name] {
					t.Errorf("the transcript does not call %s", m.name)
				}
			}
		})
	}
}

// A new cluster starts at machine version 1, where a tail call binds timers and events to the calling
// object. The objects that leave their work to modules must not make one.
func TestLibraryMakesNoTailCalls(t *testing.T) {
	effort.Long(t)
	for _, name := range []string{"rwlock", "semaphore", "pqueue"} {
		s, _ := scripts.Get(name + ".lua")
		b, err := os.ReadFile("testdata/library/" + name + ".txt")
		if err != nil {
			t.Fatal(err)
		}
		lines := slices.Clip(strings.Split(string(b), "\n"))
		want := runRelayed(t, newRig(t), s, lines, "", map[string]bool{})
		for i, got := range runRelayed(t, newRigV1(t), s, lines, "tail", map[string]bool{}) {
			if got != want[i] {
				t.Fatalf("%s:\n got %s\nwant %s", name, got, want[i])
			}
		}
	}
}

// The built-in objects issue identifiers, such as lock tokens and queue receipts. An identifier
// must be at least the current log index, and greater than any identifier that the object issued
// earlier in the same call. This must hold even if the log index is very large, as it can be after
// restoring a backup. The test uses such an index, to check that floating-point rounding does not
// make two identifiers equal.
func TestLibraryIdentifiers(t *testing.T) {
	r := newRig(t)
	if res := r.apply(command.AppendDeploy(nil, 0, 0, scripts.All()))[0]; res.Code != command.CodeOK {
		t.Fatal(show(res))
	}
	r.call("semaphore", "configure", "s", 1)
	for _, issue := range []string{
		`local n = lock:try_acquire("l", "a", 9) lock:release("l", "a", n)`,
		`local n = rwlock:try_acquire("l", "a", "write", 9) rwlock:release("l", "a", n)`,
		`local n = semaphore:try_acquire("s", "a", 9) semaphore:release("s", "a", n)`,
		`local n = election:stand("e", "a", 9) election:resign("e", "a")`,
		`local n = registry:register("s", "a", 1, 9) registry:remove("s", "a")`,
		`local n = lease:grant(9) assert(lease:revoke(n))`,
		`local n = barrier:arrive("b", "a", 1, 9) assert(barrier:outcome(n))`,
		`value:set(1) local _, n = value:get()`,
		`local n = queue:put(1) assert(queue:get())`,
		`queue:put(1) local n = queue:reserve().receipt assert(queue:ack(n))`,
		`local n = pqueue:put(1) pqueue:put(2) assert(pqueue:get() == 1 and pqueue:get() == 2)`,
		`pqueue:put(1) local n = pqueue:reserve().receipt assert(pqueue:ack(n))`,
	} {
		r.mustDeploy("twice.lua", `local T = object "twice" local function issue() `+issue+` return n end
function T.replicated:run() local a = issue() return a >= index(), issue() > a end`)
		r.m.index += 7e14
		r.expect(issue, show(r.call("twice", "run")), "true true")
	}
}
