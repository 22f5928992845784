package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// The Python client can use live queries, make calls on behalf of other users, and wait for locks
// and jobs, even if its login has only the permission to call methods.
func TestPythonLiveQueriesAndActing(t *testing.T) {
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("needs python3")
	}
	c := newCluster(t, 1, "--durability", "async")
	c.key = filepath.Join(c.dir, "cluster.key")
	c.syncsh("keygen", c.key)
	cert, private := filepath.Join(c.dir, "cert.pem"), filepath.Join(c.dir, "private.pem")
	writeCertificate(t, cert, private)
	c.nodes[0].Args = append(c.nodes[0].Args, "--key-file", c.key, "--cert", cert, "--cert-key", private)
	c.startAll()
	c.syncsh("status", "--wait", "60s", "-c", c.connect())
	c.syncsh("deploy", "testdata/clients/shop.lua", "lock", "queue", "-c", c.connect())
	dir := t.TempDir()
	c.syncsh("generate", "py", "-c", c.connect(), "-o", filepath.Join(dir, "syncsh.py"))
	for _, name := range []string{"shop.py", "shop.lua"} {
		copyFile(t, "testdata/clients/"+name, filepath.Join(dir, name))
	}
	p := c.startProgram(dir, []string{"python3", "shop.py"}, "SSL_CERT_FILE="+cert,
		"APP="+c.syncsh("user", "add", "app", "call:shop.*", "call:queue.*", "call:lock.*", "as:shop:*", "-c", c.connect()),
		"ADMIN="+c.syncsh("user", "add", "root", "admin", "-c", c.connect()),
		"PATH="+filepath.Dir(binary)+string(os.PathListSeparator)+os.Getenv("PATH"))
	for line := p.readLine(); line != "done"; line = p.readLine() {
		t.Errorf("%s failed", line)
	}
}
