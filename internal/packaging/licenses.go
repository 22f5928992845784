package packaging

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// LicenseExpression names the licenses of the binary and of all modules in it, in SPDX syntax.
const LicenseExpression = "Apache-2.0 AND BSD-2-Clause AND BSD-3-Clause AND MIT AND MPL-2.0 AND Unicode-3.0"

// MPL-2.0 requires that recipients of a binary are told how to get the source.
const licensesHead = `The syncsh binary contains the Go modules listed below, unmodified. To get the source code of one,
run "go mod download MODULE@VERSION". The binary also contains Go's standard library, which has
the same license as golang.org/x/sys.

Its tables for folding text are derived from the Unicode Character Database 18.0.0, under this license:

`

//go:embed unicode-license.txt
var unicodeLicense string

var licenseFile = regexp.MustCompile(`(?i)^(licen[cs]e|copying|copyright|notice|patents)([.-]\w+)?$`)

// A dependency is a module that is linked into the binary.
type dependency struct {
	dir         string
	packageDirs []string // of the linked packages
}

// Licenses returns the licenses and notices of the modules in the binaries for the given
// operating systems. It runs the go command, so the working directory must be inside the checkout.
func Licenses(systems ...string) (string, error) {
	modules := map[string]*dependency{}
	for _, system := range systems {
		if err := addDependencies(modules, system); err != nil {
			return "", err
		}
	}
	text := bytes.NewBufferString(licensesHead + unicodeLicense)
	for _, name := range slices.Sorted(maps.Keys(modules)) {
		files, err := modules[name].licenseFiles()
		if err != nil {
			return "", err
		}
		if len(files) == 0 {
			return "", fmt.Errorf("the module %s has no license file", name)
		}
		for _, file := range files {
			content, err := os.ReadFile(file)
			if err != nil {
				return "", err
			}
			relative := filepath.ToSlash(strings.TrimPrefix(file, modules[name].dir))
			fmt.Fprintf(text, "\n\n======== %s%s\n\n%s\n", name, relative, bytes.TrimRight(content, "\r\n"))
		}
	}
	return text.String(), nil
}

// addDependencies adds the modules that the binary for an operating system links, by MODULE@VERSION.
func addDependencies(modules map[string]*dependency, system string) error {
	list := exec.Command("go", "list", "-deps", "-json=Dir,Module", "github.com/syncsh/syncsh/cmd/syncsh")
	list.Env, list.Stderr = append(os.Environ(), "GOOS="+system, "GOARCH=amd64", "CGO_ENABLED=0"), os.Stderr
	out, err := list.Output()
	if err != nil {
		return fmt.Errorf("go list: %w", err)
	}
	for packages := json.NewDecoder(bytes.NewReader(out)); packages.More(); {
		var p struct {
			Dir    string
			Module *struct {
				Path, Version, Dir string
				Main               bool
			}
		}
		if err := packages.Decode(&p); err != nil {
			return fmt.Errorf("go list: %w", err)
		}
		if p.Module == nil || p.Module.Main {
			continue
		}
		name := p.Module.Path + "@" + p.Module.Version
		if modules[name] == nil {
			modules[name] = &dependency{dir: p.Module.Dir}
		}
		modules[name].packageDirs = append(modules[name].packageDirs, p.Dir)
	}
	return nil
}

// licenseFiles searches the linked packages and their parents, because code that a module has
// taken from elsewhere may have a license of its own.
func (d *dependency) licenseFiles() ([]string, error) {
	files := map[string]bool{}
	for _, dir := range d.packageDirs {
		for ; strings.HasPrefix(dir, d.dir); dir = filepath.Dir(dir) {
			entries, err := os.ReadDir(dir)
			if err != nil {
				return nil, err
			}
			for _, e := range entries {
				if licenseFile.MatchString(e.Name()) && !e.IsDir() && filepath.Ext(e.Name()) != ".go" {
					files[filepath.Join(dir, e.Name())] = true
				}
			}
		}
	}
	return slices.Sorted(maps.Keys(files)), nil
}
