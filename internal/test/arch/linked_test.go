package arch

import (
	"path"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// linkedBy returns the import paths of the packages that pkg imports, directly or through others of this
// module, each with one package that imports it.
func linkedBy(t *testing.T, pkg string) (importers map[string]string) {
	imports := map[string][]string{}
	for _, s := range sources(t) {
		importer := path.Join(module, s.pkg)
		imports[importer] = append(imports[importer], s.imports()...)
	}
	importers = map[string]string{}
	for queue := []string{path.Join(module, pkg)}; len(queue) > 0; queue = queue[1:] {
		for _, imported := range imports[queue[0]] {
			if importers[imported] == "" {
				importers[imported] = queue[0]
				queue = append(queue, imported)
			}
		}
	}
	return importers
}

// checkNotLinked fails the test if pkg links one of the forbidden packages.
func checkNotLinked(t *testing.T, pkg string, forbidden ...string) {
	for imported, importer := range linkedBy(t, pkg) {
		if within(forbidden, imported) {
			t.Errorf("%s links %s, through %s", pkg, imported, importer)
		}
	}
}

// A program that imports only the client must not link Lua, not even through another package.
func TestClientLinksNoLua(t *testing.T) {
	effort.Long(t)
	checkNotLinked(t, "client", "github.com/yuin/gopher-lua", module+"/luafsm", module+"/internal/lint")
}

// Code that only prints values or searches records does without the shell, even through another package.
func TestOnlyCodeThatRunsLuaLinksTheShell(t *testing.T) {
	effort.Long(t)
	runLua := []string{"cmd", "internal/cli/repl", "internal/cli/past", "internal/cli/sqlquery", "internal/sim/spec", "internal/webui"}
	for _, pkg := range packages(t) {
		if importer := linkedBy(t, pkg)[module+"/internal/shell"]; importer != "" && !within(runLua, pkg) && !isTestOnly(pkg) {
			t.Errorf("%s links the shell, through %s; packages luatext and records print and search", pkg, importer)
		}
	}
}

// No package that an application can import links the gateway's libraries.
func TestOnlyTheBinaryLinksTheGateway(t *testing.T) {
	effort.Long(t)
	for _, pkg := range packages(t) {
		if !within([]string{"internal", "cmd"}, pkg) {
			checkNotLinked(t, pkg, "github.com/coreos/go-oidc", "github.com/go-jose/go-jose", "github.com/rs/cors")
		}
	}
}

// SQLite is large and slow to compile, so the public packages, the REPL and the web pages do without it.
// Nor do they need PostgreSQL's driver.
func TestOnlyTheBinaryLinksSQLite(t *testing.T) {
	effort.Long(t)
	for _, pkg := range packages(t) {
		if !within([]string{"internal", "cmd"}, pkg) || within([]string{"internal/cli/repl", "internal/webui/page", "internal/webui/play"}, pkg) {
			checkNotLinked(t, pkg, "github.com/ncruces/go-sqlite3", "github.com/jackc")
		}
	}
}

// An application links the libraries for S3 only if it imports contrib/s3.
func TestOnlyContribLinksS3(t *testing.T) {
	effort.Long(t)
	for _, pkg := range packages(t) {
		if !within([]string{"internal", "cmd", "contrib/s3"}, pkg) {
			checkNotLinked(t, pkg, "github.com/aws", "github.com/minio")
		}
	}
}
