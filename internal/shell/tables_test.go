package shell

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/shell/shelltest"
)

// Every way to reach a table sees the integer keys that are outside of its array.
func TestScatteredKeys(t *testing.T) {
	s, out := newTestSession(t, shelltest.New())
	const setup = `local t = {"a", x = "d", [90210] = "c"} t[10001] = "b" `
	for code, want := range map[string]string{
		`print(t)`: `{"a", [10001] = "b", [90210] = "c", x = "d"}`,
		`print(t[90210], t[90211], rawget(t, 10001), rawset(t, 777, 1)[777])`:                      "c nil b 1",
		`print(#t, table.size(t), table.maxn(t))`:                                                  "1 4 90210",
		`print(unpack(t, 10001, 10001), table.concat(t, "", 90210, 90210))`:                        "b c",
		`for _, v in pairs(t) do io.write(v) end`:                                                  "abcd",
		`for _, v in next, t do io.write(v) end`:                                                   "abcd",
		`for _, v in table.range(t, {from = 2, reverse = true}) do io.write(v) end`:                "dcb",
		`local f = pairs({}) print(f(t, 10001))`:                                                   "90210 c",
		`print(json.encode({[90210] = 1}))`:                                                        `{"90210":1}`,
		`print(table.equal({[500] = 1}, {[500] = 2}))`:                                             "false",
		`kv:set("t", t) local u = kv.data.t print(table.equal(t, u), kv.data.t[90210])`:            "true c",
		`print(getmetatable(t), setmetatable({}, {__index = t})[90210])`:                           "nil c",
		`setmetatable({}, {__newindex = t})[90210] = 1 print(t[90210], table.size(t))`:             "1 4",
		`setmetatable(t, {__index = type, __newindex = error}) t[90210] = 1 print(t[90210], t[5])`: "1 table",
		`print(coroutine.wrap(function() return t[90210] end)())`:                                  "c",
		`print((("."):rep(99):gsub("()", {[100] = "!"}):sub(-2)))`:                                 ".!",
		`_G[5000] = 1 print(_G[5000])`:                                                             "1",
		`print((pcall(rawset, t, 0/0, 1)), (pcall(function() t[nil] = 1 end)))`:                    "false false",
	} {
		if err := s.Run(t.Context(), "main.lua", setup+code+" print()", nil); err != nil {
			t.Errorf("%s: %v", code, err)
		}
		if got := strings.Join(strings.Fields(out.Take()), " "); got != want {
			t.Errorf("%s: got %q, want %q", code, got, want)
		}
	}
}

// A loop visits the keys that it adds, even after the table has forgotten those that it removed.
func TestPairsAsWorklist(t *testing.T) {
	s, out := newTestSession(t, shelltest.New())
	const code = `for _, todo in ipairs({{1}, {first = 1}}) do
		for k, n in pairs(todo) do
			todo[k] = nil
			if n < 3000 then todo["job-" .. n] = n + 1 else print(n) end
		end
	end`
	err := s.Run(t.Context(), "main.lua", code, nil)
	if got, want := out.Take(), "3000\n3000\n"; err != nil || got != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}

// An array that reached up to the key would take 4 MB for each table.
func TestScatteredKeysTakeLittleMemory(t *testing.T) {
	s, _ := newTestSession(t, shelltest.New())
	for _, code := range []string{
		`local t = {[250000] = 1}`,
		`local t = {} t[250000] = 1`,
		`local t = {} t[250000] = nil`,
		`rawset({}, 250000, 1)`,
		`kv:set("t", {[250000] = 1}) local t = kv.data.t`,
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		if err := s.Run(t.Context(), "main.lua", "for i = 1, 10 do "+code+" end", nil); err != nil {
			t.Fatal(err)
		}
		runtime.ReadMemStats(&after)
		if got := (after.TotalAlloc - before.TotalAlloc) >> 20; got > 30 {
			t.Errorf("%s: ten times allocated %d MB, want at most 30", code, got)
		}
	}
}

// gopher-lua's own accessors would silently miss scattered keys.
func TestTablesAreAccessedThroughLuatable(t *testing.T) {
	accessor := regexp.MustCompile(`\w*\.(RawGet|RawSet|GetTable|SetTable|ForEach|MaxN)\(`)
	var files []string
	for _, dir := range []string{".", "dialect", "luatext", "records"} {
		found, _ := filepath.Glob(dir + "/*.go")
		files = append(files, found...)
	}
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, call := range accessor.FindAllString(string(source), -1) {
			if !strings.HasPrefix(call, "luatable.") && !strings.HasSuffix(file, "_test.go") {
				t.Errorf("%s calls %s...); use package luatable", file, call)
			}
		}
	}
}

// BenchmarkTables runs each workload at two sizes, and reports its time as a multiple of lua5.1's.
func BenchmarkTables(b *testing.B) {
	const file = "testdata/tables.lua"
	if _, err := exec.LookPath("lua5.1"); err != nil {
		b.Skip("no lua5.1 (Debian: apt-get install lua5.1)")
	}
	source, err := os.ReadFile(file)
	if err != nil {
		b.Fatal(err)
	}
	for _, workload := range regexp.MustCompile(`function workloads\.(\w+)`).FindAllStringSubmatch(string(source), -1) {
		for _, size := range []int{2000, 20000} {
			b.Run(workload[1]+"/"+strconv.Itoa(size), func(b *testing.B) {
				out := shelltest.NewBuffer()
				s := New(Config{Cluster: shelltest.New(), Out: out, Err: out})
				defer s.Close()
				args := []string{workload[1], strconv.Itoa(size), strconv.Itoa(b.N)}
				b.ResetTimer()
				if err := s.Run(b.Context(), file, string(source), args); err != nil {
					b.Fatal(err)
				}
				b.StopTimer()

				reference := exec.Command("lua5.1", append([]string{file}, args...)...)
				want, err := reference.Output()
				if got := out.Take(); err != nil || got != string(want) {
					b.Fatalf("the checksum is %q, but %q in lua5.1 (%v)", got, want, err)
				}
				theirs := reference.ProcessState.UserTime() + reference.ProcessState.SystemTime()
				b.ReportMetric(float64(b.Elapsed())/float64(b.N*size), "ns/key")
				b.ReportMetric(float64(b.Elapsed())/float64(theirs), "x-lua5.1")
			})
		}
	}
}
