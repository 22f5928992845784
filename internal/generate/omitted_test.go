package generate

import (
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/lua/signature"
)

// A generated client must not turn a forgotten value into the null that deletes a key. The mock returns the
// line of each call, or the client prints the class of its own error.
func TestClientsSendNoNullForAnOmittedValue(t *testing.T) {
	const esbuild = "../../.ci/node_modules/.bin/esbuild"
	requirePrograms(t, "node", "python3", esbuild)
	d := describe(t)
	dir := t.TempDir()
	for name, text := range map[string][]byte{
		"syncsh.ts":    TypeScript(d.Objects, signature.Read(&d)),
		"syncsh.py":    Python(d.Objects, signature.Read(&d)),
		"package.json": []byte(`{"type":"module"}`),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := exec.Command(esbuild, "--target=es2022", "--outdir="+dir, filepath.Join(dir, "syncsh.ts")).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	_, connect := startMockNodes(t, func(_ *mockNodes, _ int, w http.ResponseWriter, r *http.Request) {
		line, _ := io.ReadAll(r.Body)
		io.WriteString(w, `{"values":[`+quoted(strings.TrimSpace(string(line)))+"]}\n")
	})
	for command, program := range map[string]string{
		"node": `const kv = new (await import("./syncsh.js")).Kv(cluster);
for (const call of [kv.set("a"), kv.put("a", undefined, 60)]) console.log(await call.catch((e) => e.name));
console.log(await cluster.call("kv", "set", ["a", undefined]));
console.log(await kv.set("a", null))`,
		"python3": `import syncsh
kv = syncsh.Kv(cluster)
for call in lambda: kv.set("a"), lambda: kv.put("a", ttl=60):
    print(type(pool.submit(call).exception()).__name__)
print(cluster.call("kv", "set", "a"))
print(kv.set("a", None))`,
	} {
		const want = `TypeError
TypeError
["kv","set","a"]
["kv","set","a",null]`
		if got := runClient(t, dir, command, program, "SYNCSH_CONNECT="+connect); got != want {
			t.Errorf("%s prints\n%s\nwant\n%s", command, got, want)
		}
	}
}
