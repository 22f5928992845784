package generate

import (
	"encoding/pem"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// The clients accept only a certificate that they trust, and their errors say how to get there.
func TestClientsVerifyCertificates(t *testing.T) {
	dir := writeRuntimes(t)
	node := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, "{\"values\":[\"served\"]}\n")
	}))
	node.Config.ErrorLog = log.New(io.Discard, "", 0)
	node.StartTLS()
	t.Cleanup(node.Close)
	cert := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: node.Certificate().Raw})
	if err := os.WriteFile(filepath.Join(dir, "tls.crt"), cert, 0o600); err != nil {
		t.Fatal(err)
	}
	// OpenSSL itself skips a byte order mark, but only in the first line.
	if err := os.WriteFile(filepath.Join(dir, "bom.crt"), append([]byte("# Zürich\n\ufeff"), cert...), 0o600); err != nil {
		t.Fatal(err)
	}
	connect := "SYNCSH_CONNECT=syncsh://shop:secret@" + node.Listener.Addr().String()
	otherName := strings.Replace(connect, "127.0.0.1", "localhost", 1)
	// Only the first attempt reaches the node, and so the last fails for another reason.
	othersDown := connect + strings.Repeat(","+wiretest.Addrs(t, 1)[0], 50)

	py := func(options string) string {
		return `try:
    print(Cluster(` + options + `).query("o", "m"))
except SyncshError as e:
    print(e.happened, e)
except ValueError as e:
    print(e)`
	}
	ts := func(timeout string) string {
		return `console.log(await new Cluster(undefined, ` + timeout + `).query("o", "m", []).catch((e) => e.message))`
	}
	const (
		pyAdvice = `^False timeout: .*--cert.*ca_file= or SYNCSH_CA_FILE`
		tsAdvice = `^timeout: .*--cert.*NODE_EXTRA_CA_CERTS`
	)
	for _, c := range []struct {
		name, command, program string
		env                    []string
		want                   string
	}{
		{"argument", "python3", py(`ca_file="tls.crt"`), []string{connect}, `^served$`},
		{"byte order mark", "python3", py(`ca_file="bom.crt"`), []string{connect}, `^served$`},
		{"variable", "python3", py(""), []string{connect, "SYNCSH_CA_FILE=tls.crt"}, `^served$`},
		{"variable of the process", "python3", py(""), []string{connect, "SSL_CERT_FILE=tls.crt"}, `^served$`},
		{"argument before variable", "python3", py(`ca_file="missing.crt"`), []string{connect, "SYNCSH_CA_FILE=tls.crt"}, `^cannot read .*missing.crt`},
		{"no certificate in the file", "python3", py(`ca_file="package.json"`), []string{connect}, `^cannot read .*package.json`},
		{"argument without HTTPS", "python3", py(`ca_file="tls.crt"`), []string{"SYNCSH_CONNECT=" + node.Listener.Addr().String()}, `^ca_file requires HTTPS`},
		{"another client's file", "python3", "Cluster(ca_file='tls.crt')\n" + py("timeout=4"), []string{othersDown}, pyAdvice},
		{"other name", "python3", py("timeout=4"), []string{otherName, "SYNCSH_CA_FILE=tls.crt"}, pyAdvice},
		{"variable", "node", ts("30_000"), []string{connect, "NODE_EXTRA_CA_CERTS=tls.crt"}, `^served$`},
		{"untrusted", "node", ts("6000"), []string{othersDown}, tsAdvice},
		{"other name", "node", ts("4000"), []string{otherName, "NODE_EXTRA_CA_CERTS=tls.crt"}, tsAdvice},
	} {
		t.Run(c.name+"/"+c.command, func(t *testing.T) {
			t.Parallel()
			if out := runClient(t, dir, c.command, c.program, c.env...); !regexp.MustCompile(c.want).MatchString(out) {
				t.Errorf("it prints\n%s\nwant %s", out, c.want)
			}
		})
	}
}
