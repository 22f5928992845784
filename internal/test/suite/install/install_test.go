//go:build linux

package install

import (
	"archive/zip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/test/pagetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// shareFiles lists the man pages, manual, shell completions and licenses that must be installed in the
// directory share/, by the Debian package, the archive and "make install".
var shareFiles = []string{
	"man/man1/syncsh.1.gz", "man/man1/syncsh-member-promote.1.gz",
	"bash-completion/completions/syncsh", "zsh/*/_syncsh", "fish/vendor_completions.d/syncsh.fish",
	"doc/syncsh/THIRD_PARTY_LICENSES",
	"doc/syncsh/CHANGELOG.md", "doc/syncsh/docs/UNDO.md", "doc/syncsh/docs/reference/LIMITS.md",
}

// versionPattern matches the output of "syncsh version" for a release or a known commit.
var versionPattern = regexp.MustCompile(`^syncsh \d+\.\d+\.\d+(-dev\+g[0-9a-f]{8})?,`)

// TestInstall installs syncsh in each supported way, into a temporary directory, and runs the
// README's first example with the installed binary.
func TestInstall(t *testing.T) {
	source, err := filepath.Abs("../../../..")
	if err != nil {
		t.Fatal(err)
	}

	t.Run("deb", func(t *testing.T) {
		if _, err := exec.LookPath("dpkg-deb"); err != nil {
			t.Skip(err)
		}
		root := t.TempDir()
		nodetest.CommandOutput(t, root, nil, "dpkg-deb", "--extract", nodetest.Artifact(t, "syncsh_*_"+runtime.GOARCH+".deb"), ".")
		requireFiles(t, root, "lib/systemd/system/syncsh.service", "usr/lib/sysusers.d/syncsh.conf", "etc/syncsh/node.env")
		requireShare(t, source, root, "usr/share")
		runREADMESession(t, filepath.Join(root, "usr/bin"))
	})

	t.Run("lintian", func(t *testing.T) {
		nodetest.RequireTools(t, "lintian")
		nodetest.CommandOutput(t, t.TempDir(), nil, "lintian", "--fail-on", "error", nodetest.Artifact(t, "syncsh_*_"+runtime.GOARCH+".deb"))
	})

	t.Run("archive", func(t *testing.T) {
		root := t.TempDir()
		nodetest.CommandOutput(t, root, nil, "tar", "--strip-components=1", "-xzf", nodetest.Artifact(t, "syncsh_*_linux_"+runtime.GOARCH+".tar.gz"))
		requireShare(t, source, root, "share")
		runREADMESession(t, root)
	})

	t.Run("wheel", testWheel)
	t.Run("pip from git", func(t *testing.T) { testPipBuild(t, "git+file://"+source) })
	t.Run("pip from a source archive", func(t *testing.T) {
		root := t.TempDir()
		nodetest.CommandOutput(t, source, nil, "sh", "-c", `git archive HEAD | tar -x -C "$0"`, root)
		testPipBuild(t, root)
	})
	t.Run("npm", testNPMPackage)

	t.Run("make install", func(t *testing.T) {
		root := t.TempDir()
		nodetest.CommandOutput(t, source, nil, "make", "install", "DESTDIR="+root, "PREFIX=/opt")
		requireShare(t, source, root, "opt/share")
		runREADMESession(t, filepath.Join(root, "opt/bin"))
		nodetest.CommandOutput(t, source, nil, "make", "uninstall", "DESTDIR="+root, "PREFIX=/opt")
		if left := nodetest.CommandOutput(t, root, nil, "find", ".", "-type", "f"); left != "" {
			t.Errorf("make uninstall left\n%s", left)
		}
	})

	// Installing with "go install" catches problems that a build in the checkout can't: a replace
	// directive in go.mod, or an embedded file that is not committed or that module archives leave
	// out.
	t.Run("go install", func(t *testing.T) {
		const module = "github.com/syncsh/syncsh"
		commit := nodetest.CommandOutput(t, source, nil, "git", "rev-parse", "HEAD")
		nodetest.CommandOutput(t, source, nil, "go", "mod", "download")
		downloads := filepath.Join(nodetest.CommandOutput(t, source, nil, "go", "env", "GOMODCACHE"), "cache/download")
		binDir := t.TempDir()
		// A module with a version is compiled anew. This flag and GOGC save the compiler time.
		const unoptimized = "-gcflags=" + module + "/...=-N -l -dwarf=false"
		nodetest.CommandOutput(t, t.TempDir(), []string{
			"GOBIN=" + binDir, "GOMODCACHE=" + t.TempDir(), "GOFLAGS=-modcacherw " + os.Getenv("GOFLAGS"), "GOGC=400",
			// These settings keep "go install" off the network: syncsh comes from the checkout, and
			// its dependencies from the module cache.
			"GOPROXY=file://" + downloads, "GONOPROXY=" + module, "GOSUMDB=off", "GIT_ALLOW_PROTOCOL=file",
			"GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=url.file://" + source + ".insteadOf", "GIT_CONFIG_VALUE_0=https://" + module,
		}, "go", "install", unoptimized, module+"/cmd/syncsh@"+commit)
		if version := nodetest.CommandOutput(t, binDir, nil, "./syncsh", "version"); !versionPattern.MatchString(version) {
			t.Errorf("no release number in %q", version)
		}
		runREADMESession(t, binDir)
	})
}

// testWheel installs the wheel into an empty virtual environment, and runs and type-checks the
// program of docs/PYSYNCOBJ.md with it.
func testWheel(t *testing.T) {
	nodetest.RequireTools(t, "python3", "mypy")
	wheel := nodetest.Artifact(t, "syncsh-*-manylinux*.whl")
	archive, err := zip.OpenReader(wheel)
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	for _, f := range archive.File {
		const dataDescriptor = 1 << 3
		if f.Flags&dataDescriptor != 0 {
			t.Errorf("%s has a data descriptor, which PyPI rejects", f.Name)
		}
	}

	root := t.TempDir()
	binDir := filepath.Join(root, "bin")
	python := filepath.Join(binDir, "python")
	nodetest.CommandOutput(t, root, nil, "python3", "-m", "venv", ".")
	nodetest.CommandOutput(t, root, nil, python, "-m", "pip", "install", "--no-index", wheel)
	requireFiles(t, root, "lib/*/site-packages/syncsh-*.dist-info/licenses/THIRD_PARTY_LICENSES")

	// LocalNode finds the wheel's binary, although its directory is not on PATH.
	const program = "from syncsh import LocalNode\nwith LocalNode() as cluster: print(cluster.status()['leader'])"
	target := t.TempDir()
	nodetest.CommandOutput(t, root, nil, python, "-m", "pip", "install", "--no-index", "--target", target, wheel)
	outside, err := filepath.EvalSymlinks(python) // the interpreter without the virtual environment
	if err != nil {
		t.Fatal(err)
	}
	for interpreter, modules := range map[string]string{python: "", outside: target} {
		if got := nodetest.CommandOutput(t, root, []string{"PATH=", "PYTHONPATH=" + modules}, interpreter, "-c", program); got != "n1" {
			t.Errorf("%s printed %q", interpreter, got)
		}
	}

	p := newPageWithInstalledBinary(t, "docs/PYSYNCOBJ.md", binDir)
	steps := 0
	for _, s := range pagetest.ParsePage(nodetest.MustReadFile(t, "../../../../docs/PYSYNCOBJ.md")) {
		if p.RunStep(s) && len(s.Want) > 0 {
			steps++
		}
		if t.Failed() {
			p.PrintLogs()
			return
		}
	}
	if steps < 2 {
		t.Errorf("only %d steps of the page show output", steps)
	}
	nodetest.CommandOutput(t, p.Dir, nil, "mypy", "--strict", "--cache-dir", os.DevNull, "--python-executable", python, "port.py")
}

// testPipBuild has pip build and install the package from its source, and runs a program with it.
func testPipBuild(t *testing.T, source string) {
	nodetest.RequireTools(t, "python3")
	root := t.TempDir()
	python := filepath.Join(root, "bin/python")
	nodetest.CommandOutput(t, root, nil, "python3", "-m", "venv", ".")
	nodetest.CommandOutput(t, root, nil, python, "-m", "pip", "install", "--no-index", source)
	const program = "from syncsh import Counter, LocalNode\nwith LocalNode('counter') as cluster: print(Counter(cluster).inc())"
	if got := nodetest.CommandOutput(t, root, []string{"PATH="}, python, "-c", program); got != "1" {
		t.Errorf("the program printed %q, want 1", got)
	}
}

// testNPMPackage installs the npm package into an empty directory, and compiles, runs and bundles
// programs with it. It also loads it as CommonJS, under Jest.
func testNPMPackage(t *testing.T) {
	clienttest.Require(t)
	dir := t.TempDir()
	tools, err := filepath.Abs(clienttest.NodeModulesDir)
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "package.json"), []byte(`{"type":"module"}`), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	nodetest.OutputIn(t, dir, "npm", "install", "--offline", "--no-audit", nodetest.Artifact(t, "syncsh-*.tgz"))
	requireFiles(t, dir, "node_modules/syncsh/LICENSE")
	writePackagePrograms(t, dir)
	nodetest.OutputIn(t, dir, filepath.Join(tools, clienttest.TSCPath), "--strict", "--target", "es2022", "--module", "nodenext",
		"--types", "node", "--typeRoots", filepath.Join(tools, "@types"), "app.ts", "page.ts")
	if out := nodetest.OutputIn(t, dir, "node", "app.js"); out != "ok" {
		t.Errorf("app.js printed %q", out)
	}
	checkPageBundle(t, dir)

	nodetest.OutputIn(t, dir, filepath.Join(tools, ".bin/jest"), "--no-cache", "app.test.cjs")
	// ts-jest compiles to CommonJS with TypeScript 5, and with a module resolution that ignores the manifest's exports.
	nodetest.OutputIn(t, dir, filepath.Join(tools, "typescript/bin/tsc"), "--strict", "--target", "es2022", "--module", "commonjs", "--noEmit", "objects.ts")
}

// newPageWithInstalledBinary prepares to run the commands of a Markdown document in an empty
// directory. The commands will use the syncsh binary that is installed in binDir.
func newPageWithInstalledBinary(t *testing.T, file, binDir string) *pagetest.Page {
	t.Helper()
	p := &pagetest.Page{T: t, File: file, Dir: t.TempDir(), Addrs: wiretest.Addrs(t, 4)}
	p.Shell = pagetest.OpenTerminal(t, p.Dir, append(p.Env(), "PATH="+binDir+":/usr/bin:/bin"))
	if found := p.Shell.Run("command -v syncsh", nil); found != filepath.Join(binDir, "syncsh")+"\n" {
		t.Fatalf("the shell finds %q, not the syncsh in %s", found, binDir)
	}
	return p
}

// runREADMESession runs the commands in README.md, up to the end of the first code block that shows
// output. It uses the syncsh that is installed in binDir.
func runREADMESession(t *testing.T, binDir string) {
	t.Helper()
	p := newPageWithInstalledBinary(t, "README.md", binDir)
	examples, err := filepath.Abs("../../../../examples")
	if err == nil {
		err = os.Symlink(examples, filepath.Join(p.Dir, "examples"))
	}
	if err != nil {
		t.Fatal(err)
	}
	checkedOutput := false
	for _, s := range pagetest.ParsePage(nodetest.MustReadFile(t, "../../../../README.md")) {
		// A step without a command marks the start of a new code block. The test is done at that
		// point if it has already checked the output of an earlier block.
		if checkedOutput && s.Command == "" {
			break
		}
		if s.Kind == "repl" {
			s.Kind, s.Command = "console", "syncsh"
		}
		if s.Command == "make run" {
			s.Command = pagetest.MakeRunCommand(t)
		}
		s.Command = strings.ReplaceAll(s.Command, "bin/syncsh", "syncsh")
		if p.RunStep(s) && s.Command != "" && len(s.Want) > 0 {
			checkedOutput = true
		}
	}
	if !checkedOutput {
		t.Error("README.md has no session")
	}
}

// requireShare checks the directory share of an installation in root, and the links of all its pages.
func requireShare(t *testing.T, source, root, share string) {
	t.Helper()
	requireFiles(t, filepath.Join(root, share), shareFiles...)
	examples := strings.Fields(nodetest.CommandOutput(t, source, nil, "git", "ls-files", "examples"))
	requireFiles(t, filepath.Join(root, share, "doc/syncsh"), examples...)
	nodetest.CommandOutput(t, source, nil, "go", "test", "-vet=off", "-count=1", "./internal/test/arch", "-run", "^TestInstalledLinks$", "-installed", root)
}

func requireFiles(t *testing.T, dir string, patterns ...string) {
	t.Helper()
	for _, pattern := range patterns {
		if files, _ := filepath.Glob(filepath.Join(dir, pattern)); len(files) != 1 || nodetest.MustReadFile(t, files[0]) == "" {
			t.Errorf("%s is missing or empty", pattern)
		}
	}
}
