package generate

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// strictProgram fails under strict pyright if a type that it uses is even partly unknown.
const strictProgram = `from syncsh import Cluster, Counter, Lock, Queue

cluster = Cluster(read="bounded", max_staleness=0.5)
print(Counter(cluster).inc(), Counter(cluster).submit.get().result())
with Lock(cluster).hold("printer") as held:
    for job in Queue(cluster).consume():
        with job:
            print(job.value, job.key, held.token)
Queue(cluster).add(1, {"key": "k", "delay": 0.5})
for entry in Queue(cluster).list("delayed"):
    print(entry["state"], entry.get("due"), entry.get("next"))
`

// Generated files must not be edited, so they pass pyright even in a project that sets it to strict.
func TestPythonPassesStrictPyright(t *testing.T) {
	effort.Integration(t)
	pyright, err := filepath.Abs("../../.ci/node_modules/.bin/pyright")
	if err != nil {
		t.Fatal(err)
	}
	requirePrograms(t, pyright)
	t.Parallel()
	d := describe(t, command.Script{Name: "shop.lua", Source: shadowingScript})
	signatures := signature.Read(&d)
	files := PythonPackage(d.Objects, signatures, "0.1.0")
	files["whole.py"] = string(Python(d.Objects, signatures))
	files["objects.py"] = string(PythonImporting(d.Objects, signatures, Package{}))
	files["app.py"] = strictProgram
	files["pyrightconfig.json"] = `{"typeCheckingMode": "strict", "include": ["whole.py", "objects.py", "app.py"]}`
	dir := t.TempDir()
	for name, text := range files {
		file := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	checker := exec.Command(pyright, "--warnings", "--pythonversion", "3.9")
	checker.Dir = dir
	if out, err := checker.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
