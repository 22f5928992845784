package arch

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// formats lists the versioned formats in docs/internals/FORMATS.md. Each entry gives the format's row in that
// document's table, and the Go file and constant that define its version.
var formats = []struct{ row, file, constant string }{
	{"batch", "internal/command/command.go", "batchVersion"},
	{"configuration", "raft/membership.go", "configurationVersion"},
	{"machine", "luafsm/machine_upgrade.go", "MachineVersion"},
	{"dump", "luafsm/state/dump.go", "dumpVersion"},
	{"data directory", "persist/identity.go", "directoryVersion"},
	{"segments and snapshots", "persist/segment.go", "formatVersion"},
	{"client and peer protocols", "internal/wire/version.go", "Version"},
}

// The version numbers in docs/internals/FORMATS.md must match the constants in the code. The test checks the
// document's table of formats, and the version of the greeting.
func TestFormatVersions(t *testing.T) {
	b, err := os.ReadFile("../../../docs/internals/FORMATS.md")
	if err != nil {
		t.Fatal(err)
	}
	doc := string(b)
	rows := regexp.MustCompile(`(?m)^\| ([a-z ]+) \| (\d+) \| .* \| .[a-z/]+. \|$`).FindAllStringSubmatch(doc, -1)
	stated := map[string]int{}
	for _, row := range rows {
		stated[row[1]], _ = strconv.Atoi(row[2])
	}
	if len(stated) != len(formats) {
		t.Errorf("the table has %d formats, want %d", len(stated), len(formats))
	}
	for _, f := range formats {
		if got, want := stated[f.row], constantIn(t, f.file, f.constant); got != want {
			t.Errorf("%s: docs/internals/FORMATS.md says version %d, %s of %s is %d", f.row, got, f.constant, f.file, want)
		}
	}
	if text := "| version of the greeting, 4 |"; !strings.Contains(doc, text) {
		t.Errorf("docs/internals/FORMATS.md does not say %q", text)
	}
}

// constantIn returns the value of a constant by parsing a Go source file. The test can't import the
// version constants, because most of them are not exported.
func constantIn(t *testing.T, file, name string) int {
	t.Helper()
	src, err := os.ReadFile(filepath.Join("../../..", filepath.FromSlash(file)))
	if err != nil {
		t.Fatal(err)
	}
	m := regexp.MustCompile(`(?m)^(?:const|\t)\s*` + name + `\s+=\s*(\d+)`).FindSubmatch(src)
	if m == nil {
		t.Fatalf("%s has no constant %s", file, name)
	}
	n, _ := strconv.Atoi(string(m[1]))
	return n
}
