package replicate

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

const (
	postgresPassword = "swordfish-4711"
	nobodyID         = 65534
)

// A postgres is a PostgreSQL server with TLS. Its database "warehouse" belongs to "etl", who is no superuser.
type postgres struct {
	t         *testing.T
	bin, dir  string
	addr      string
	url, cert string // the URL has no password
	server    *exec.Cmd
}

// startPostgres starts a server that ends with the test. It refuses to run as root, so root runs it as nobody.
func startPostgres(t *testing.T) *postgres {
	effort.Integration(t)
	installed, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb")
	if initdb, err := exec.LookPath("initdb"); err == nil {
		initdb, err = filepath.EvalSymlinks(initdb) // the other programs are beside the real one
		nodetest.NoError(t, err)
		installed = append(installed, initdb)
	}
	if installed == nil {
		t.Skip("needs postgresql")
	}
	dir, err := os.MkdirTemp("", "postgres") // nobody can't reach t.TempDir
	nodetest.NoError(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	p := &postgres{t: t, bin: filepath.Dir(installed[len(installed)-1]), dir: dir, addr: wiretest.Addrs(t, 1)[0], cert: filepath.Join(dir, "cert.pem")}
	p.url = "postgres://etl@" + p.addr + "/warehouse"
	private := filepath.Join(dir, "private.pem")
	nodetest.WriteCertificate(t, p.cert, private)
	nodetest.NoError(t, os.Chmod(private, 0o600))
	if os.Geteuid() == 0 {
		for _, file := range []string{dir, p.cert, private} {
			nodetest.NoError(t, os.Chown(file, nobodyID, nobodyID))
		}
	}
	initdb := p.command("initdb", "-N", "-U", "boss", "-E", "UTF8", "--locale", "C", "--auth-local", "trust", "--auth-host", "md5", "data") // SCRAM, if that is the version's default
	if out, err := initdb.CombinedOutput(); err != nil {
		t.Fatalf("initdb: %v\n%s", err, out)
	}
	p.start()
	t.Cleanup(p.crash)
	for _, sql := range []string{"create role etl login password '" + postgresPassword + "'", "create role analyst", "create database warehouse owner etl"} {
		_, err := p.queryAt(p.adminURL(), sql)
		nodetest.NoError(t, err)
	}
	return p
}

func (p *postgres) command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.Join(p.bin, name), args...)
	cmd.Dir = p.dir
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGQUIT}
	if os.Geteuid() == 0 {
		cmd.SysProcAttr.Credential = &syscall.Credential{Uid: nobodyID, Gid: nobodyID}
	}
	return cmd
}

func (p *postgres) adminURL() string {
	_, port, _ := net.SplitHostPort(p.addr)
	return fmt.Sprintf("host=%s port=%s user=boss dbname=postgres", p.dir, port)
}

func noStatus() *client.Status { return nil }

func (p *postgres) start() {
	host, port, _ := net.SplitHostPort(p.addr)
	p.server = p.command("postgres", "-D", "data", "-h", host, "-p", port, "-k", p.dir,
		"-c", "ssl=on", "-c", "ssl_cert_file=../cert.pem", "-c", "ssl_key_file=../private.pem")
	nodetest.NoError(p.t, p.server.Start())
	nodetest.Await[*nodetest.Process](p.t, nil, noStatus, "PostgreSQL", func() bool {
		_, err := p.queryAt(p.adminURL(), "select")
		return err == nil
	})
}

// crash ends the server without a checkpoint.
func (p *postgres) crash() {
	p.server.Process.Signal(syscall.SIGQUIT)
	p.server.Wait()
}

// login returns the connection string of the tests' own statements.
func (p *postgres) login() string { return p.url + "?sslmode=disable&password=" + postgresPassword }

// client runs one of PostgreSQL's programs, such as pg_dump, on the database.
func (p *postgres) client(name string, args ...string) error {
	if out, err := exec.Command(filepath.Join(p.bin, name), append(args, "-d", p.login())...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", name, err, out)
	}
	return nil
}

// query runs statements in one transaction. It returns the rows of the last as sorted lines, with | between the values.
func (p *postgres) query(sql string) (string, error) { return p.queryAt(p.login(), sql) }

func (p *postgres) queryAt(url, sql string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), wiretest.Patience)
	defer cancel()
	conn, err := pgconn.Connect(ctx, url)
	if err != nil {
		return "", err
	}
	defer conn.Close(ctx)
	results, err := conn.Exec(ctx, sql).ReadAll()
	if err != nil {
		return "", err
	}
	var lines []string
	for _, row := range results[len(results)-1].Rows {
		var values []string
		for _, value := range row {
			values = append(values, string(value))
		}
		lines = append(lines, strings.Join(values, "|"))
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n"), nil
}

func (p *postgres) must(sql string) string {
	p.t.Helper()
	got, err := p.query(sql)
	if err != nil {
		p.t.Fatalf("%s: %v", sql, err)
	}
	return got
}

func (p *postgres) expect(sql, want string) {
	p.t.Helper()
	if got := p.must(sql); got != want {
		p.t.Fatalf("%s: got %.500q, want %.500q", sql, got, want)
	}
}
