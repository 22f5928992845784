// Command wheel packs a syncsh binary and the Python client as a wheel.
//
// "make wheel" and "make dist" run it from the root of the checkout, once for each target. The
// format is specified at https://packaging.python.org/specifications/binary-distribution-format/.
package main

import (
	"archive/zip"
	"bytes"
	"compress/flate"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/syncsh/syncsh/internal/packaging"
)

// platforms has the wheel platform tags of each target. The Linux binaries are static, so they
// suit glibc and musl alike. macOS 13 is the oldest version that Go supports.
var platforms = map[string][]string{
	"linux_amd64":   {"manylinux2014_x86_64", "manylinux_2_17_x86_64", "musllinux_1_1_x86_64"},
	"linux_arm64":   {"manylinux2014_aarch64", "manylinux_2_17_aarch64", "musllinux_1_1_aarch64"},
	"darwin_amd64":  {"macosx_13_0_x86_64"},
	"darwin_arm64":  {"macosx_13_0_arm64"},
	"windows_amd64": {"win_amd64"},
}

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
	system, _, _ := strings.Cut(target, "_")
	thirdParty, err := packaging.Licenses(system)
	if err != nil {
		return err
	}
	client, err := packaging.Python(version)
	if err != nil {
		return err
	}

	name := "syncsh-" + version
	description := "Wheel-Version: 1.0\nGenerator: syncsh\nRoot-Is-Purelib: false\n"
	for _, tag := range tags {
		description += "Tag: py3-none-" + tag + "\n"
	}
	var files []file
	for _, module := range slices.Sorted(maps.Keys(client)) {
		if strings.HasPrefix(module, "syncsh/") {
			files = append(files, file{module, 0o644, []byte(client[module])})
		}
	}
	metadata := fmt.Sprintf("%sVersion: %s\nLicense-Expression: %s\n\n%s", client["METADATA"], version, packaging.LicenseExpression, client["README.md"])
	files = append(files,
		file{name + ".data/scripts/" + filepath.Base(binary), 0o755, program},
		file{name + ".dist-info/licenses/LICENSE", 0o644, license},
		file{name + ".dist-info/licenses/THIRD_PARTY_LICENSES", 0o644, []byte(thirdParty)},
		file{name + ".dist-info/METADATA", 0o644, []byte(metadata)},
		file{name + ".dist-info/WHEEL", 0o644, []byte(description)},
	)
	files = append(files, record(name+".dist-info/RECORD", files))
	archive, err := compress(files, time.Unix(modified, 0).UTC())
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(directory, name+"-py3-none-"+strings.Join(tags, ".")+".whl"), archive, 0o644)
}

var packageVersionForm = regexp.MustCompile(`^\d+\.\d+\.\d+(-dev(\.\d+\+g[0-9a-f]+)?)?$`)

// pythonVersion converts 1.2.0-dev.34+gabcdef01 to 1.2.0.dev34+gabcdef01, and 1.2.0-dev to
// 1.2.0.dev0. A release number such as 1.2.0 is the same in both forms.
func pythonVersion(packageVersion string) (string, error) {
	if !packageVersionForm.MatchString(packageVersion) {
		return "", fmt.Errorf("invalid version %q: expected 1.2.0, 1.2.0-dev or 1.2.0-dev.34+gabcdef01", packageVersion)
	}
	if release, ok := strings.CutSuffix(packageVersion, "-dev"); ok {
		return release + ".dev0", nil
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
		if err := add(archive, f, modified); err != nil {
			return nil, err
		}
	}
	if err := archive.Close(); err != nil {
		return nil, err
	}
	return buffer.Bytes(), nil
}

// zipVersion is the version of the ZIP format that introduced deflate, 2.0.
const zipVersion = 20

// add writes a file with its sizes and checksum in its header. CreateHeader would put them in a
// data descriptor after the content, which PyPI rejects.
func add(archive *zip.Writer, f file, modified time.Time) error {
	var compressed bytes.Buffer
	deflater, err := flate.NewWriter(&compressed, flate.DefaultCompression)
	if err != nil {
		return err
	}
	if _, err := deflater.Write(f.content); err != nil {
		return err
	}
	if err := deflater.Close(); err != nil {
		return err
	}
	header := &zip.FileHeader{
		Name:               f.name,
		Method:             zip.Deflate,
		CreatorVersion:     zipVersion,
		ReaderVersion:      zipVersion,
		CRC32:              crc32.ChecksumIEEE(f.content),
		CompressedSize64:   uint64(compressed.Len()),
		UncompressedSize64: uint64(len(f.content)),
	}
	header.SetMode(f.mode)
	//lint:ignore SA1019 CreateRaw ignores the field Modified, and writes only the fields that this sets
	header.SetModTime(modified)
	w, err := archive.CreateRaw(header)
	if err != nil {
		return err
	}
	_, err = compressed.WriteTo(w)
	return err
}
