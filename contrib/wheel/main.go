// Command wheel packs a syncsh binary as a Python wheel, so that pip can put it on the PATH
// of a virtual environment. The wheel has no Python code: the client is generated.
//
// "make dist" runs it from the root of the checkout, once for each target. The format is
// specified at https://packaging.python.org/specifications/binary-distribution-format/.
package main

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// platforms has the wheel platform tags of each target. The Linux binaries are static, so they
// suit glibc and musl alike. macOS 12 is the oldest version that Go supports.
var platforms = map[string][]string{
	"linux_amd64":   {"manylinux2014_x86_64", "manylinux_2_17_x86_64", "musllinux_1_1_x86_64"},
	"linux_arm64":   {"manylinux2014_aarch64", "manylinux_2_17_aarch64", "musllinux_1_1_aarch64"},
	"darwin_amd64":  {"macosx_12_0_x86_64"},
	"darwin_arm64":  {"macosx_12_0_arm64"},
	"windows_amd64": {"win_amd64"},
}

const metadata = `Metadata-Version: 2.4
Name: syncsh
Version: %s
Summary: A shell for replicated objects: server, command-line client and REPL
License-Expression: Apache-2.0
License-File: LICENSE

This package installs the syncsh command. To get a Python client, run "syncsh generate py".
`

// A file is a member of the wheel's archive.
type file struct {
	name    string
	mode    fs.FileMode
	content []byte
}

func main() {
	if len(os.Args) != 5 {
		fmt.Fprintln(os.Stderr, "usage: wheel VERSION OS_ARCH BINARY DIRECTORY")
		os.Exit(2)
	}
	if err := writeWheel(os.Args[1], os.Args[2], os.Args[3], os.Args[4]); err != nil {
		fmt.Fprintln(os.Stderr, "wheel:", err)
		os.Exit(1)
	}
}

func writeWheel(packageVersion, target, binary, directory string) error {
	version, err := pythonVersion(packageVersion)
	if err != nil {
		return err
	}
	tags, ok := platforms[target]
	if !ok {
		return fmt.Errorf("no platform tag for the target %q", target)
	}
	// A fixed time makes the archive reproducible.
	modified, err := strconv.ParseInt(os.Getenv("SOURCE_DATE_EPOCH"), 10, 64)
	if err != nil {
		return fmt.Errorf("SOURCE_DATE_EPOCH: %w", err)
	}
	program, err := os.ReadFile(binary)
	if err != nil {
		return err
	}
	license, err := os.ReadFile("LICENSE")
	if err != nil {
		return err
	}

	name := "syncsh-" + version
	description := "Wheel-Version: 1.0\nGenerator: syncsh\nRoot-Is-Purelib: false\n"
	for _, tag := range tags {
		description += "Tag: py3-none-" + tag + "\n"
	}
	files := []file{
		{name + ".data/scripts/" + filepath.Base(binary), 0o755, program},
		{name + ".dist-info/licenses/LICENSE", 0o644, license},
		{name + ".dist-info/METADATA", 0o644, fmt.Appendf(nil, metadata, version)},
		{name + ".dist-info/WHEEL", 0o644, []byte(description)},
	}
	files = append(files, record(name+".dist-info/RECORD", files))
	archive, err := compress(files, time.Unix(modified, 0).UTC())
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(directory, name+"-py3-none-"+strings.Join(tags, ".")+".whl"), archive, 0o644)
}

var packageVersionForm = regexp.MustCompile(`^\d+\.\d+\.\d+(-dev\.\d+\+g[0-9a-f]+)?$`)

// pythonVersion converts 1.2.0-dev.34+gabcdef01 to 1.2.0.dev34+gabcdef01. A release number
// such as 1.2.0 is the same in both forms.
func pythonVersion(packageVersion string) (string, error) {
	if !packageVersionForm.MatchString(packageVersion) {
		return "", fmt.Errorf("invalid version %q: expected 1.2.0 or 1.2.0-dev.34+gabcdef01", packageVersion)
	}
	return strings.Replace(packageVersion, "-dev.", ".dev", 1), nil
}

// record returns the RECORD file, which lists the other files with their hashes and sizes.
func record(name string, files []file) file {
	var lines []byte
	for _, f := range files {
		sum := sha256.Sum256(f.content)
		lines = fmt.Appendf(lines, "%s,sha256=%s,%d\n", f.name, base64.RawURLEncoding.EncodeToString(sum[:]), len(f.content))
	}
	return file{name, 0o644, fmt.Appendf(lines, "%s,,\n", name)}
}

func compress(files []file, modified time.Time) ([]byte, error) {
	var buffer bytes.Buffer
	archive := zip.NewWriter(&buffer)
	for _, f := range files {
		header := &zip.FileHeader{Name: f.name, Method: zip.Deflate, Modified: modified}
		header.SetMode(f.mode)
		w, err := archive.CreateHeader(header)
		if err != nil {
			return nil, err
		}
		if _, err := w.Write(f.content); err != nil {
			return nil, err
		}
	}
	if err := archive.Close(); err != nil {
		return nil, err
	}
	return buffer.Bytes(), nil
}
