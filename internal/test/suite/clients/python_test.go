package clients

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// The Python client can use live queries, make calls on behalf of other users, and wait for locks
// and jobs, even if its login has only the permission to call methods.
func TestPythonLiveQueriesAndActing(t *testing.T) {
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("needs python3")
	}
	c := nodetest.NewCluster(t, 1, "--durability", "async")
	c.Key = filepath.Join(c.Dir, "cluster.key")
	c.Syncsh("keygen", c.Key)
	cert, private := filepath.Join(c.Dir, "cert.pem"), filepath.Join(c.Dir, "private.pem")
	nodetest.WriteCertificate(t, cert, private)
	c.Nodes[0].Args = append(c.Nodes[0].Args, "--key-file", c.Key, "--cert", cert, "--cert-key", private)
	c.StartAll()
	c.Syncsh("status", "--wait", "60s", "-c", c.Connect())
	c.Syncsh("deploy", "../testdata/clients/shop.lua", "lock", "queue", "-c", c.Connect())
	dir := t.TempDir()
	c.Syncsh("generate", "py", "-c", c.Connect(), "-o", filepath.Join(dir, "syncsh.py"))
	for _, name := range []string{"shop.py", "shop.lua"} {
		nodetest.CopyFile(t, "../testdata/clients/"+name, filepath.Join(dir, name))
	}
	p := clienttest.StartProgram(c, dir, []string{"python3", "shop.py"}, "SSL_CERT_FILE="+cert,
		"APP="+c.Syncsh("user", "add", "app", "call:shop.*", "call:queue.*", "call:lock.*", "as:shop:*", "-c", c.Connect()),
		"ADMIN="+c.Syncsh("user", "add", "root", "admin", "-c", c.Connect()),
		"PATH="+filepath.Dir(nodetest.Binary)+string(os.PathListSeparator)+os.Getenv("PATH"))
	for line := p.ReadLine(); line != "done"; line = p.ReadLine() {
		t.Errorf("%s failed", line)
	}
}
