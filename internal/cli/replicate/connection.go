package replicate

// This file configures the connection to PostgreSQL, and its session.

import (
	"cmp"
	"crypto/tls"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/lazyregexp"
)

// passwordPattern matches a connection string with a password, as a URL or as pairs.
var passwordPattern = lazyregexp.New(`^\w+://[^/?@:]*:[^/@]+@|(^|[\s?&'])(ssl)?password\s*=`)

// HasPassword reports whether a connection string has a password.
func HasPassword(text string) bool { return passwordPattern.MatchString(text) }

// parseTarget reads a connection string, and the password file. Its errors don't quote the string, since that may have a password.
func parseTarget(text string) (*pgconn.Config, error) {
	config, err := pgconn.ParseConfig(text)
	if unreadable, ok := errors.AsType[*fs.PathError](err); ok {
		return nil, clierr.Usagef("the connection to PostgreSQL: %v", unreadable)
	}
	if err != nil {
		return nil, clierr.Usagef("--to, SYNCSH_TO or a PG variable is invalid; expected postgres://USER@HOST:PORT/DATABASE, with special characters percent-encoded")
	}
	if list := revocationList(); list != "" && verifiesServer(config) {
		return nil, clierr.Usagef("psql would check the server's certificate against %s, but this command can't read lists of revoked certificates; run it without that list", list)
	}
	config.DialFunc = dialer.DialContext
	config.RuntimeParams["client_encoding"] = "UTF8"
	config.RuntimeParams["application_name"] = cmp.Or(config.RuntimeParams["application_name"], "syncsh replicate")
	config.ConnectTimeout = cmp.Or(config.ConnectTimeout, silenceMax)
	return config, nil
}

// revocationList names the variable or the file from which psql would take revoked certificates, if there is one.
func revocationList() string {
	for _, name := range []string{"PGSSLCRL", "PGSSLCRLDIR"} {
		if os.Getenv(name) != "" {
			return name
		}
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return ""
	}
	file := filepath.Join(home, ".postgresql", "root.crl")
	if _, err := os.Stat(file); err != nil {
		return ""
	}
	return file
}

// verifiesServer reports whether psql would verify a certificate, as it does whenever it has root certificates.
func verifiesServer(config *pgconn.Config) bool {
	verifies := func(c *tls.Config) bool { return c != nil && (c.RootCAs != nil || !c.InsecureSkipVerify) }
	return verifies(config.TLSConfig) || slices.ContainsFunc(config.Fallbacks, func(f *pgconn.FallbackConfig) bool { return verifies(f.TLSConfig) })
}

// dialer makes connections that notice a vanished host. Keepalives cover the wait for a response, but they don't
// run while a request is unacknowledged.
var dialer = net.Dialer{
	KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: silenceMax / 2, Interval: silenceMax / 6, Count: 3},
	Control: func(network, _ string, c syscall.RawConn) error {
		if !strings.HasPrefix(network, "tcp") {
			return nil
		}
		return c.Control(func(socket uintptr) { _ = limitRetransmissions(socket) }) // a sandbox may lack the option
	},
}

// silenceMax is how long the server's host may fail to respond.
const silenceMax = 30 * time.Second

// sessionSettings overrides those defaults of the role and the database that the server's version has.
const sessionSettings = `select set_config(name, wanted, false) from pg_settings join (values
	-- With keepalives, the server soon frees the locks of a host that has vanished.
	('tcp_keepalives_idle', '15'), ('tcp_keepalives_interval', '5'), ('tcp_keepalives_count', '3'),
	-- No limit for queries may end a large merge, or the wait for a slow scan.
	('statement_timeout', '0'), ('transaction_timeout', '0'), ('idle_in_transaction_session_timeout', '0'), ('idle_session_timeout', '0'),
	-- Types are compared by their names, and numbers are hashed as text.
	('quote_all_identifiers', 'off'), ('extra_float_digits', '3'),
	('jit', 'off')) own (name, wanted) using (name)`

// configure prepares a new session.
func (g *target) configure() error {
	if encoding := g.conn.ParameterStatus("server_encoding"); encoding != "UTF8" && encoding != "SQL_ASCII" {
		return refusef("the database has the encoding %s, which can't hold all text; use one with UTF8", encoding)
	}
	return g.run(sessionSettings)
}
