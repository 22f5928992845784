package generate

import (
	"os/exec"
	"testing"
)

// Ctrl-C can end a constructor before its first statement. The finalizer still runs, and must not
// add a traceback of its own.
func TestPythonFinalizersAcceptUnfinishedObjects(t *testing.T) {
	const program = `
import syncsh
classes = {c for c in vars(syncsh).values() if isinstance(c, type) and c.__module__ == "syncsh" and hasattr(c, "__del__")}
assert syncsh.Watch in classes, classes
for c in classes:
    c.__new__(c)
`
	cmd := exec.CommandContext(t.Context(), "python3", "-B", "-c", program)
	cmd.Dir = writeRuntimes(t)
	if out, err := cmd.CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("%v\n%s", err, out)
	}
}
