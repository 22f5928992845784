package luatest

import (
	"flag"
	"fmt"
	"hash/fnv"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
)

var update = flag.Bool("update", false, "write testdata anew with the Lua that is installed")

// goldenPrograms is the number of generated programs whose expected results, computed by real Lua,
// are stored in goldenFile.
const goldenPrograms = 300

const goldenFile = "testdata/programs.txt"

// TestPrograms checks that generated programs give the same results as real Lua in every
// environment. It uses the results in testdata.
func TestPrograms(t *testing.T) {
	effort.Long(t)
	if *update {
		writeGolden(t)
	}
	compareGolden(t)
}

// TestProgramsAgainstInstalledLua is like TestPrograms, for programs that testdata lacks.
func TestProgramsAgainstInstalledLua(t *testing.T) {
	effort.Release(t)
	if missing := missingLua(); missing != "" {
		t.Skipf("skipped: no %s (Debian: apt-get install lua5.1 lua5.2)", missing)
	}
	first, n := effort.FirstSeed(), effort.Seeds(1, 1, 2000)
	var next atomic.Int64
	var wrong atomic.Int32
	var done sync.WaitGroup
	for range min(runtime.GOMAXPROCS(0), n) {
		done.Go(func() {
			j := newComparer(t)
			defer j.close()
			for wrong.Load() < mismatchesMax {
				i := int(next.Add(1)) - 1
				if i >= n {
					return
				}
				p := generateProgram(uint64(first + i))
				if v := j.compare(p); v.differs() {
					wrong.Add(1)
					t.Errorf("program %d\n%s", first+i, j.report(p, first+i))
				}
			}
		})
	}
	done.Wait()
}

// mismatchesMax is the number of mismatches after which the test stops.
const mismatchesMax = 10

var lua51, lua52 = "lua5.1", "lua5.2"

func missingLua() string {
	for _, name := range []string{lua51, lua52} {
		if _, err := exec.LookPath(name); err != nil {
			return name
		}
	}
	return ""
}

// comparer runs a program in real Lua and in syncsh (as a replicated call, as a query and as client
// code), so that the results can be compared.
type comparer struct {
	t       *testing.T
	lua     map[string]*realLua
	machine *machineRunner
	client  clientRunner
}

func newComparer(t *testing.T) *comparer {
	return &comparer{t: t, lua: map[string]*realLua{}, machine: newMachineRunner()}
}

func (j *comparer) close() {
	for _, l := range j.lua {
		l.close()
	}
	j.client.close()
}

// comparison holds the results of one program in real Lua and in each of syncsh's environments.
type comparison struct{ realLua, replicated, query, client string }

func (v comparison) differs() bool {
	return v.replicated != v.realLua || v.query != v.realLua || v.client != v.realLua
}

func (v comparison) String() string {
	return fmt.Sprintf("Lua        %s\nreplicated %s\nquery      %s\nclient     %s\n", v.realLua, v.replicated, v.query, v.client)
}

func (j *comparer) compare(p Program) comparison { return j.runInSyncsh(p, j.runInRealLua(p)) }

// runInSyncsh runs the program p as a replicated call, as a query and as client code, and returns
// the three results as a comparison. The comparison also records want, which is the program's
// result in real Lua.
func (j *comparer) runInSyncsh(p Program, want string) comparison {
	return comparison{want, normalizeResult(j.machine.run(Replicated, p.Script(Replicated))), normalizeResult(j.machine.run(Query, p.Script(Query))), normalizeResult(j.client.run(p.Script(Plain)))}
}

// Unlike real Lua, syncsh adds a column number to an error message, and a note such as (local 'x')
// that names the variable that was nil. These patterns match the two additions, so that they can be
// removed before messages are compared.
var (
	columnPattern       = regexp.MustCompile(`\b(p\.lua:\d+:)\d+:`)
	variableNotePattern = regexp.MustCompile(` \([a-z]+ '[^']*'\)`)
)

func normalizeResult(result string) string {
	return variableNotePattern.ReplaceAllString(columnPattern.ReplaceAllString(result, "$1"), "")
}

// runInRealLua runs p in the installed Lua interpreter and returns its result. It uses Lua 5.1, or
// Lua 5.2 if the program uses goto.
func (j *comparer) runInRealLua(p Program) string {
	name := lua51
	if p.UsesGoto {
		name = lua52
	}
	l := j.lua[name]
	if l == nil {
		var err error
		if l, err = startLua(name); err != nil {
			j.t.Fatal(err)
		}
		j.lua[name] = l
	}
	result, err := l.run(p.Script(Plain))
	if err != nil {
		j.t.Fatalf("%s: %v", name, err)
	}
	return result
}

// report returns a failure message for a program whose results differ from real Lua's. It first
// shrinks the program as far as possible while the results still differ.
func (j *comparer) report(p Program, seed int) string {
	p.Lines = shrink(p.Lines, func(lines []string) bool {
		q := Program{Lines: lines, UsesGoto: p.UsesGoto}
		lua := j.runInRealLua(q)
		if strings.HasPrefix(lua, errorPrefix) || strings.HasPrefix(lua, refusedPrefix) {
			return false
		}
		v := j.runInSyncsh(q, lua)
		return v.differs() && !strings.HasPrefix(v.replicated, refusedPrefix) && !strings.Contains(v.replicated, "assignment to global")
	})
	return fmt.Sprintf("%s\n%vreplay: %s", p.Script(Replicated), j.compare(p), replayCommand(seed))
}

// shrink minimizes a failing program. It repeatedly removes a statement, or replaces a block with
// its body, and keeps each change after which stillFails returns true.
func shrink(lines []string, stillFails func([]string) bool) []string {
	for changed := true; changed; {
		changed = false
		for i := len(lines) - 1; i > 0; i-- {
			end := statementEnd(lines, i)
			smaller := slices.Concat(lines[:i], lines[end:])
			if !stillFails(smaller) {
				if smaller = slices.Concat(lines[:i], lines[i+1:max(i+1, end-1)], lines[end:]); end == i+1 || !stillFails(smaller) {
					continue
				}
			}
			lines, changed = smaller, true
			i = min(i, len(lines))
		}
	}
	return lines
}

// statementEnd returns the index of the first line after the statement that starts at lines[i]. It
// finds the end of the statement by indentation.
func statementEnd(lines []string, i int) int {
	indent := func(l string) int { return len(l) - len(strings.TrimLeft(l, " ")) }
	for end := i + 1; end < len(lines); end++ {
		if indent(lines[end]) > indent(lines[i]) {
			continue
		}
		if indent(lines[end]) < indent(lines[i]) || !continuation.MatchString(lines[end]) {
			return end
		}
	}
	return len(lines)
}

// continuation matches a line, such as "else" or "end", that belongs to the statement above it.
var continuation = regexp.MustCompile(`^ *(else|elseif|until|end|\}\))\b`)

// shortHash returns a 32-bit hash of s. To stay small, the file of expected results stores a hash
// instead of each program's source, and abbreviates a long result to a prefix and a hash.
func shortHash(s string) string {
	h := fnv.New32a()
	h.Write([]byte(s))
	return fmt.Sprintf("%08x", h.Sum32())
}

func abbreviate(result string) string {
	const most = 120
	if result = strconv.Quote(result); len(result) > most {
		return result[:most] + "... " + shortHash(result)
	}
	return result
}

func goldenLine(seed int, p Program, result string) string {
	return fmt.Sprintf("%d %s %s", seed, shortHash(p.Script(Plain)), abbreviate(result))
}

func writeGolden(t *testing.T) {
	if missing := missingLua(); missing != "" {
		t.Fatalf("-update needs %s", missing)
	}
	j := newComparer(t)
	defer j.close()
	var b strings.Builder
	for seed := range goldenPrograms {
		p := generateProgram(uint64(seed))
		fmt.Fprintln(&b, goldenLine(seed, p, j.runInRealLua(p)))
	}
	if err := os.WriteFile(goldenFile, []byte(b.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}

func compareGolden(t *testing.T) {
	kept, err := os.ReadFile(goldenFile)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(string(kept)), "\n")
	if len(lines) != goldenPrograms {
		t.Fatalf("%s has %d programs; write it with -update", goldenFile, len(lines))
	}
	j := newComparer(t)
	defer j.close()
	wrong := 0
	lines = lines[:effort.Pick(40, 150, goldenPrograms)]
	for seed, want := range lines {
		p := generateProgram(uint64(seed))
		if head := fmt.Sprintf("%d %s ", seed, shortHash(p.Script(Plain))); !strings.HasPrefix(want, head) {
			t.Fatalf("program %d is another one than in %s; write it with -update", seed, goldenFile)
		}
		v := j.runInSyncsh(p, "")
		for _, got := range []struct{ place, result string }{{"replicated", v.replicated}, {"query", v.query}, {"client", v.client}} {
			if line := goldenLine(seed, p, got.result); line != want {
				if wrong++; wrong <= mismatchesMax {
					t.Errorf("program %d, %s:\n got %s\nLua: %s\nsee it with %s", seed, got.place, line, want, replayCommand(seed))
				}
			}
		}
	}
	if wrong > 0 {
		t.Errorf("%d of %d results are wrong", wrong, 3*len(lines))
	}
}

// replayCommand returns the command that compares one program with the installed Lua.
func replayCommand(seed int) string {
	return fmt.Sprintf("TEST_TIER=release FIRST_SEED=%d SEEDS=1 go test ./internal/lua/luatest -run InstalledLua", seed)
}
