package generate

import (
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// startHTTPSNode starts a mock node whose queries return "served". It returns the environment of a client in dir.
func startHTTPSNode(t *testing.T, dir string) (env []string) {
	node := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, "{\"values\":[\"served\"]}\n")
	}))
	t.Cleanup(node.Close)
	cert := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: node.Certificate().Raw})
	if err := os.WriteFile(filepath.Join(dir, "tls.crt"), cert, 0o600); err != nil {
		t.Fatal(err)
	}
	return []string{"SYNCSH_CONNECT=syncsh://shop:secret@" + node.Listener.Addr().String(), "NODE_EXTRA_CA_CERTS=tls.crt"}
}

func TestTypeScriptUnderJest(t *testing.T) {
	dir := writeRuntimes(t)
	tools, err := filepath.Abs("../../.ci/node_modules/.bin")
	if err != nil {
		t.Fatal(err)
	}
	test, err := os.ReadFile("testdata/client.test.cjs")
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "client.test.cjs"), test, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	env := append(os.Environ(), startHTTPSNode(t, dir)...)
	for _, command := range [][]string{
		{"esbuild", "syncsh.js", "--format=cjs", "--outfile=client.cjs"},
		{"jest", "--transform={}", "--testTimeout=300000", "--cacheDirectory=" + t.TempDir(), "client.test.cjs"},
	} {
		cmd := exec.CommandContext(t.Context(), filepath.Join(tools, command[0]), command[1:]...)
		cmd.Dir = dir
		cmd.Env = env
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", command[0], err, out)
		}
	}
}

// A program's own fetch may supply a dispatcher, as for a proxy, unless the request names one.
func TestReplacedFetchKeepsItsDispatcher(t *testing.T) {
	dir := writeRuntimes(t)
	const program = `
const original = fetch, agent = globalThis[Symbol.for("undici.globalDispatcher.2")];
const dispatcher = { dispatch: (request, handler) => (console.log("own"), agent.dispatch(request, handler)) };
globalThis.fetch = (url, options) => original(url, { dispatcher, ...options });
console.log(await cluster.query("o", "m", []))`
	if got := runClient(t, dir, "node", program, startHTTPSNode(t, dir)...); got != "own\nserved" {
		t.Errorf("got %q, want the request to pass the program's dispatcher", got)
	}
}
