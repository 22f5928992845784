package generate

import (
	"io"
	"net/http"
	"testing"
)

// Python's futures work after a profiler has replaced threading.Condition with a wrapper.
func TestPythonWithWrappedCondition(t *testing.T) {
	dir := writeRuntimes(t)
	const program = `import threading
plain = threading.Condition
class Profiled:
    __slots__ = ("wrapped",)
    def __init__(self, *args): self.wrapped = plain(*args)
    def __getattr__(self, name): return getattr(self.wrapped, name)
    def __enter__(self): return self.wrapped.__enter__()
    def __exit__(self, *args): return self.wrapped.__exit__(*args)
threading.Condition = Profiled
print(cluster.submit("o", "m").result())`
	_, connect := startMockNodes(t, func(_ *mockNodes, _ int, w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, "{\"values\":[7]}\n")
	})
	if got := runClient(t, dir, "python3", program, "SYNCSH_CONNECT="+connect); got != "7" {
		t.Errorf("got %q, want 7", got)
	}
}
