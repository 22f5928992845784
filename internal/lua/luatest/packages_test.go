package luatest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// packagesDir is where Debian puts libraries for Lua.
const packagesDir = "/usr/share/lua/5.1"

// packages are popular self-contained Lua libraries, each with a snippet that uses it. In the
// snippet, the variable lib holds the loaded library.
var packages = []struct{ file, usage string }{
	{"ansicolors.lua", `return lib("%{red}stop%{reset} now")`},
	{"basexx.lua", `return lib.to_base64("hello") .. lib.from_base64("aGVsbG8=") .. lib.to_hex("hello") .. lib.to_base32("hello")`},
	{"binaryheap.lua", `
		local heap = lib.minUnique()
		for i, word in ipairs({"the", "quick", "brown", "fox"}) do heap:insert(i * 7 % 5, word) end
		heap:update("fox", 0)
		heap:remove("quick")
		return heap:pop() .. heap:pop() .. heap:size()`},
	{"fifo.lua", `local q = lib("a", "b") q:push("c") q:insert(1, "d") return q:pop() .. q:pop() .. q:length()`},
	{"inspect.lua", `return lib({1, 2.5, "x\n", a = {b = true, ["c d"] = {}}})`},
}

// TestPackages checks that third-party libraries load unmodified and give the same results as in
// real Lua.
func TestPackages(t *testing.T) {
	effort.Integration(t)
	if missing := missingLua(); missing != "" {
		t.Skipf("skipped: no %s (Debian: apt-get install lua5.1 lua5.2)", missing)
	}
	j := newComparer(t)
	defer j.close()
	for _, p := range packages {
		t.Run(p.file, func(t *testing.T) {
			source, err := os.ReadFile(filepath.Join(packagesDir, p.file))
			if err != nil {
				t.Skipf("skipped: no %s (Debian: apt-get install lua-%s)", p.file, strings.TrimSuffix(p.file, ".lua"))
			}
			program := Program{Lines: strings.Split("local lib = (function(...)\n"+string(source)+"\nend)(...)\n"+
				"local X = object \"p\"\nfunction X:init() end\nfunction X.kind:run(...)\n"+p.usage+"\nend", "\n")}
			want := j.runInRealLua(program)
			if strings.HasPrefix(want, errorPrefix) {
				t.Fatalf("real Lua: %s", want)
			}
			if v := j.runInSyncsh(program, want); v.differs() {
				t.Errorf("\n%v", v)
			}
		})
	}
}
