//go:build linux

package e2e

import (
	"archive/zip"
	"crypto/sha256"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

var distDir = flag.String("dist", "", "test the installation methods, with the packages that 'make dist' wrote to this directory")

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
	if *distDir == "" {
		t.Skip("run by make distcheck")
	}
	source, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}

	t.Run("deb", func(t *testing.T) {
		if _, err := exec.LookPath("dpkg-deb"); err != nil {
			t.Skip(err)
		}
		root := t.TempDir()
		commandOutput(t, root, nil, "dpkg-deb", "--extract", artifact(t, "syncsh_*_"+runtime.GOARCH+".deb"), ".")
		requireFiles(t, root, "lib/systemd/system/syncsh.service", "usr/lib/sysusers.d/syncsh.conf", "etc/syncsh/node.env")
		requireShare(t, source, root, "usr/share")
		runREADMESession(t, filepath.Join(root, "usr/bin"))
	})

	t.Run("lintian", func(t *testing.T) {
		requireTools(t, "lintian")
		commandOutput(t, t.TempDir(), nil, "lintian", "--fail-on", "error", artifact(t, "syncsh_*_"+runtime.GOARCH+".deb"))
	})

	t.Run("archive", func(t *testing.T) {
		root := t.TempDir()
		commandOutput(t, root, nil, "tar", "--strip-components=1", "-xzf", artifact(t, "syncsh_*_linux_"+runtime.GOARCH+".tar.gz"))
		requireShare(t, source, root, "share")
		runREADMESession(t, root)
	})

	t.Run("wheel", testWheel)
	t.Run("pip from git", func(t *testing.T) { testPipBuild(t, "git+file://"+source) })
	t.Run("pip from a source archive", func(t *testing.T) {
		if effort.Pick(true, true, false) {
			t.Skip("run by make distcheck-all")
		}
		root := t.TempDir()
		commandOutput(t, source, nil, "sh", "-c", `git archive HEAD | tar -x -C "$0"`, root)
		testPipBuild(t, root)
	})
	t.Run("npm", testNPMPackage)

	t.Run("make install", func(t *testing.T) {
		root := t.TempDir()
		commandOutput(t, source, nil, "make", "install", "DESTDIR="+root, "PREFIX=/opt")
		requireShare(t, source, root, "opt/share")
		runREADMESession(t, filepath.Join(root, "opt/bin"))
		commandOutput(t, source, nil, "make", "uninstall", "DESTDIR="+root, "PREFIX=/opt")
		if left := commandOutput(t, root, nil, "find", ".", "-type", "f"); left != "" {
			t.Errorf("make uninstall left\n%s", left)
		}
	})

	// Installing with "go install" catches problems that a build in the checkout can't: a replace
	// directive in go.mod, or an embedded file that is not committed or that module archives leave
	// out.
	t.Run("go install", func(t *testing.T) {
		if effort.Pick(true, true, false) {
			t.Skip("run by make distcheck-all")
		}
		const module = "github.com/syncsh/syncsh"
		commit := commandOutput(t, source, nil, "git", "rev-parse", "HEAD")
		commandOutput(t, source, nil, "go", "mod", "download")
		downloads := filepath.Join(commandOutput(t, source, nil, "go", "env", "GOMODCACHE"), "cache/download")
		binDir := t.TempDir()
		// A module with a version is compiled anew. This flag and GOGC save the compiler time.
		const unoptimized = "-gcflags=" + module + "/...=-N -l -dwarf=false"
		commandOutput(t, t.TempDir(), []string{
			"GOBIN=" + binDir, "GOMODCACHE=" + t.TempDir(), "GOFLAGS=-modcacherw " + os.Getenv("GOFLAGS"), "GOGC=400",
			// These settings keep "go install" off the network: syncsh comes from the checkout, and
			// its dependencies from the module cache.
			"GOPROXY=file://" + downloads, "GONOPROXY=" + module, "GOSUMDB=off", "GIT_ALLOW_PROTOCOL=file",
			"GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=url.file://" + source + ".insteadOf", "GIT_CONFIG_VALUE_0=https://" + module,
		}, "go", "install", unoptimized, module+"/cmd/syncsh@"+commit)
		if version := commandOutput(t, binDir, nil, "./syncsh", "version"); !versionPattern.MatchString(version) {
			t.Errorf("no release number in %q", version)
		}
		runREADMESession(t, binDir)
	})
}

// testWheel installs the wheel into an empty virtual environment, and runs and type-checks the
// program of docs/PYSYNCOBJ.md with it.
func testWheel(t *testing.T) {
	requireTools(t, "python3", "mypy")
	wheel := artifact(t, "syncsh-*-manylinux*.whl")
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
	commandOutput(t, root, nil, "python3", "-m", "venv", ".")
	commandOutput(t, root, nil, python, "-m", "pip", "install", "--no-index", wheel)
	requireFiles(t, root, "lib/*/site-packages/syncsh-*.dist-info/licenses/THIRD_PARTY_LICENSES")

	// LocalNode finds the wheel's binary, although its directory is not on PATH.
	const program = "from syncsh import LocalNode\nwith LocalNode() as cluster: print(cluster.status()['leader'])"
	target := t.TempDir()
	commandOutput(t, root, nil, python, "-m", "pip", "install", "--no-index", "--target", target, wheel)
	outside, err := filepath.EvalSymlinks(python) // the interpreter without the virtual environment
	if err != nil {
		t.Fatal(err)
	}
	for interpreter, modules := range map[string]string{python: "", outside: target} {
		if got := commandOutput(t, root, []string{"PATH=", "PYTHONPATH=" + modules}, interpreter, "-c", program); got != "n1" {
			t.Errorf("%s printed %q", interpreter, got)
		}
	}

	p := newPageWithInstalledBinary(t, "docs/PYSYNCOBJ.md", binDir)
	steps := 0
	for _, s := range parsePage(mustReadFile(t, "../../../docs/PYSYNCOBJ.md")) {
		if p.runStep(s) && len(s.want) > 0 {
			steps++
		}
		if t.Failed() {
			p.printLogs()
			return
		}
	}
	if steps < 2 {
		t.Errorf("only %d steps of the page show output", steps)
	}
	commandOutput(t, p.dir, nil, "mypy", "--strict", "--cache-dir", os.DevNull, "--python-executable", python, "port.py")
}

// testPipBuild has pip build and install the package from its source, and runs a program with it.
func testPipBuild(t *testing.T, source string) {
	requireTools(t, "python3")
	root := t.TempDir()
	python := filepath.Join(root, "bin/python")
	commandOutput(t, root, nil, "python3", "-m", "venv", ".")
	commandOutput(t, root, nil, python, "-m", "pip", "install", "--no-index", source)
	const program = "from syncsh import Counter, LocalNode\nwith LocalNode('counter') as cluster: print(Counter(cluster).inc())"
	if got := commandOutput(t, root, []string{"PATH="}, python, "-c", program); got != "1" {
		t.Errorf("the program printed %q, want 1", got)
	}
}

// testNPMPackage installs the npm package into an empty directory, and compiles, runs and bundles
// programs with it. It also loads it as CommonJS, under Jest.
func testNPMPackage(t *testing.T) {
	needClients(t)
	dir := t.TempDir()
	tools, err := filepath.Abs(nodeModulesDir)
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "package.json"), []byte(`{"type":"module"}`), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	outputIn(t, dir, "npm", "install", "--offline", "--no-audit", artifact(t, "syncsh-*.tgz"))
	requireFiles(t, dir, "node_modules/syncsh/LICENSE")
	writePackagePrograms(t, dir)
	outputIn(t, dir, filepath.Join(tools, tscPath), "--strict", "--target", "es2022", "--module", "nodenext",
		"--types", "node", "--typeRoots", filepath.Join(tools, "@types"), "app.ts", "page.ts")
	if out := outputIn(t, dir, "node", "app.js"); out != "ok" {
		t.Errorf("app.js printed %q", out)
	}
	checkPageBundle(t, dir)

	outputIn(t, dir, filepath.Join(tools, ".bin/jest"), "--no-cache", "app.test.cjs")
	// ts-jest compiles to CommonJS with TypeScript 5, and with a module resolution that ignores the manifest's exports.
	outputIn(t, dir, filepath.Join(tools, "typescript/bin/tsc"), "--strict", "--target", "es2022", "--module", "commonjs", "--noEmit", "objects.ts")
}

// artifact returns the path of the release file, built by "make dist", whose name matches the glob
// pattern. It fails the test unless exactly one file matches and has the right checksum.
func artifact(t *testing.T, pattern string) string {
	t.Helper()
	files, _ := filepath.Glob(filepath.Join(*distDir, pattern))
	if len(files) != 1 {
		t.Fatalf("%s matches %q, want one file", pattern, files)
	}
	line := fmt.Sprintf("%x  %s\n", sha256.Sum256([]byte(mustReadFile(t, files[0]))), filepath.Base(files[0]))
	if !strings.Contains(mustReadFile(t, filepath.Join(*distDir, "SHA256SUMS")), line) {
		t.Errorf("SHA256SUMS lacks %s", line)
	}
	return files[0]
}

// newPageWithInstalledBinary prepares to run the commands of a Markdown document in an empty
// directory. The commands will use the syncsh binary that is installed in binDir.
func newPageWithInstalledBinary(t *testing.T, file, binDir string) *page {
	t.Helper()
	p := &page{t: t, file: file, dir: t.TempDir(), addrs: wiretest.Addrs(t, 4)}
	p.shell = openTerminal(t, p.dir, append(p.env(), "PATH="+binDir+":/usr/bin:/bin"))
	if found := p.shell.run("command -v syncsh", nil); found != filepath.Join(binDir, "syncsh")+"\n" {
		t.Fatalf("the shell finds %q, not the syncsh in %s", found, binDir)
	}
	return p
}

// runREADMESession runs the commands in README.md, up to the end of the first code block that shows
// output. It uses the syncsh that is installed in binDir.
func runREADMESession(t *testing.T, binDir string) {
	t.Helper()
	p := newPageWithInstalledBinary(t, "README.md", binDir)
	examples, err := filepath.Abs("../../../examples")
	if err == nil {
		err = os.Symlink(examples, filepath.Join(p.dir, "examples"))
	}
	if err != nil {
		t.Fatal(err)
	}
	checkedOutput := false
	for _, s := range parsePage(mustReadFile(t, "../../../README.md")) {
		// A step without a command marks the start of a new code block. The test is done at that
		// point if it has already checked the output of an earlier block.
		if checkedOutput && s.command == "" {
			break
		}
		if s.kind == "repl" {
			s.kind, s.command = "console", "syncsh"
		}
		if s.command == "make run" {
			s.command = makeRunCommand(t)
		}
		s.command = strings.ReplaceAll(s.command, "bin/syncsh", "syncsh")
		if p.runStep(s) && s.command != "" && len(s.want) > 0 {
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
	examples := strings.Fields(commandOutput(t, source, nil, "git", "ls-files", "examples"))
	requireFiles(t, filepath.Join(root, share, "doc/syncsh"), examples...)
	commandOutput(t, source, nil, "go", "test", "-vet=off", "-count=1", "./internal/test/arch", "-run", "^TestInstalledLinks$", "-installed", root)
}

func requireFiles(t *testing.T, dir string, patterns ...string) {
	t.Helper()
	for _, pattern := range patterns {
		if files, _ := filepath.Glob(filepath.Join(dir, pattern)); len(files) != 1 || mustReadFile(t, files[0]) == "" {
			t.Errorf("%s is missing or empty", pattern)
		}
	}
}
