package clienttest

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// StartNginx runs nginx with the given contents of its http block, in which port 8080 is replaced
// by a free one. It returns the address that nginx listens on. The block may use a certificate, and
// a password file in which every user's password is "secret".
func StartNginx(t *testing.T, block string) string {
	t.Helper()
	nginx, err := exec.LookPath("nginx")
	if err != nil {
		t.Skip("needs nginx")
	}
	dir, addr := t.TempDir(), wiretest.Addrs(t, 1)[0]
	conf := "daemon off; master_process off; pid nginx.pid; events {} http { access_log off;\n"
	if os.Geteuid() == 0 {
		conf = "user root; " + conf
	}
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		conf += fmt.Sprintf("%s_temp_path %[1]s;\n", kind)
	}
	conf += strings.Replace(block, "listen 8080", "listen "+addr, 1) + "}\n"
	if err := os.WriteFile(filepath.Join(dir, "nginx.conf"), []byte(conf), 0o600); err != nil {
		t.Fatal(err)
	}
	nodetest.WriteCertificate(t, filepath.Join(dir, "tls.crt"), filepath.Join(dir, "tls.key"))
	if err := os.WriteFile(filepath.Join(dir, "visitors.txt"), []byte("ann:{PLAIN}secret\na%6en:{PLAIN}secret\nann :{PLAIN}secret\njörg|7:{PLAIN}secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	args := []string{"-p", dir, "-e", "error.log", "-c", "nginx.conf"}
	if out, err := exec.Command(nginx, append(args, "-t")...).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	cmd := exec.Command(nginx, args...)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	for by := time.Now().Add(wiretest.Patience); time.Now().Before(by); time.Sleep(20 * time.Millisecond) {
		if conn, err := net.Dial("tcp", addr); err == nil {
			conn.Close()
			return addr
		}
	}
	t.Fatal("nginx does not listen")
	return ""
}
