package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// exitCodesByCommand maps each command to the exit codes that it can return, followed by "json" if
// the command has a --json flag. Code 1 (failure) is omitted where only a disk failure or a bug
// could cause it. Code 4 (timeout) is omitted where no request can have an unknown outcome. Code 7
// stands for any exit code that a Lua script chooses.
var exitCodesByCommand = map[string]string{
	"syncsh":                  "0 1 2 7 130 143 json",
	"syncsh at":               "0 1 2 5 json",
	"syncsh backup":           "0 2 3 4 5 130 json",
	"syncsh bench":            "0 1 2 3 4 5 130 json",
	"syncsh blame":            "0 2 json",
	"syncsh call":             "0 1 2 3 4 5 129 130 143 json",
	"syncsh check":            "0 1 2 json",
	"syncsh completion":       "0 2",
	"syncsh create":           "0 1 2 3 4 5 130 json",
	"syncsh deploy":           "0 1 2 3 4 5 130 json",
	"syncsh dev":              "0 1 2 129 130 143 json",
	"syncsh diff":             "0 1 2 json",
	"syncsh doctor":           "0 1 2 130 json",
	"syncsh drop":             "0 1 2 3 4 5 130 json",
	"syncsh eval":             "0 1 2 3 4 5 7 130 143 json",
	"syncsh exec":             "0 1 2 3 4 5 130 json",
	"syncsh export":           "0 1 2 3 4 5 130 json",
	"syncsh gateway":          "0 1 2 3 5",
	"syncsh generate":         "2",
	"syncsh generate go":      "0 1 2 3 4 5 130",
	"syncsh generate openapi": "0 1 2 3 4 5 130 json",
	"syncsh generate py":      "0 1 2 3 4 5 130",
	"syncsh generate ts":      "0 1 2 3 4 5 130",
	"syncsh help":             "0 2",
	"syncsh import":           "0 1 2 3 4 5 130 json",
	"syncsh load":             "0 1 2 3 4 5 130 json",
	"syncsh init":             "0 2 json",
	"syncsh inspect":          "0 1 2 json",
	"syncsh cert":             "0 2 json",
	"syncsh keygen":           "0 2 json",
	"syncsh log":              "2",
	"syncsh log cat":          "0 1 2 json",
	// "syncsh login" can also exit with 130 (interrupted), but only at a terminal.
	// TestLoginAtTerminal covers that case, because the test scripts have no terminal.
	"syncsh login":          "0 1 2 3 5 json",
	"syncsh member":         "2",
	"syncsh member promote": "0 1 2 3 4 5 130 json",
	"syncsh member remove":  "0 1 2 3 4 5 130 json",
	"syncsh member replace": "0 1 2 3 4 5 130 json",
	"syncsh members":        "0 2 3 4 5 130 json",
	"syncsh node":           "0 2 78",
	"syncsh play":           "0 1 2",
	"syncsh recover":        "0 1 2 json",
	"syncsh rehearse":       "0 1 2 json",
	"syncsh repl":           "0 1 2 3 4 5 129 130 json",
	"syncsh replicate":      "1 2 3 5 json", // and 0, with PostgreSQL, in internal/test/suite/replicate
	"syncsh restore":        "0 1 2 json",
	"syncsh run":            "0 1 2 3 4 5 7 130 json",
	"syncsh scripts":        "0 2 3 4 5 130 json",
	"syncsh scripts show":   "0 1 2 json",
	"syncsh settings":       "0 1 2 3 4 5 130 json",
	"syncsh snapshot":       "0 2 3 4 5 130 json",
	"syncsh sql":            "0 1 2 3 4 5 130 json",
	"syncsh status":         "0 1 2 3 4 5 130 143 json",
	"syncsh test":           "0 1 2 130 json",
	"syncsh timers":         "0 1 2 3 4 5 130 json",
	"syncsh timers discard": "0 1 2 3 4 5 130 json",
	"syncsh timers retry":   "0 1 2 3 4 5 130 json",
	"syncsh top":            "0 2 3 4 5 130 json",
	"syncsh transfer":       "0 1 2 3 4 5 130 json",
	"syncsh trace":          "0 2 json",
	"syncsh undo":           "0 1 2 3 4 5 130 json",
	"syncsh user":           "2",
	"syncsh user add":       "0 2 3 4 5 130 json",
	"syncsh user list":      "0 2 3 4 5 130 json",
	"syncsh user permit":    "0 1 2 3 4 5 130 json",
	"syncsh user remove":    "0 1 2 3 4 5 130 json",
	"syncsh verify":         "0 1 2 json",
	"syncsh version":        "0 2 json",
	"syncsh watch":          "0 1 2 3 5 json",
	"syncsh web":            "0 2 3 5",
	"syncsh zones":          "0 2 3 4 5 130 json",
	"syncsh zones update":   "0 1 2 3 4 5 130 json",
}

// scriptLine matches a line of a testscript file that runs syncsh and expects a particular exit
// code.
var scriptLine = regexp.MustCompile(`^(?:exec|exits (\d+)|signals \S+ (\d+) \d+|until (?:'[^']*'|\S+) \S+ (\d+)|late (\d+) (?:'[^']*'|\S+)) syncsh\b(.*)$`)

// The scripts in testdata/script cover every command, its --json flag and each
// of its exit codes.
func TestEveryExitCodeIsCovered(t *testing.T) {
	files, err := filepath.Glob("testdata/script/*.txtar")
	if err != nil || len(files) == 0 {
		t.Fatalf("%d scripts, %v", len(files), err)
	}
	root := newRoot()
	seen := map[string]map[string]bool{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		commands, _, _ := strings.Cut("\n"+string(text), "\n-- ")
		for line := range strings.Lines(commands) {
			m := scriptLine.FindStringSubmatch(strings.TrimSpace(line))
			if m == nil {
				continue
			}
			cmd, code := commandOf(t, root, m[5]), m[1]+m[2]+m[3]+m[4]
			if code == "" {
				code = "0"
			}
			if seen[cmd] == nil {
				seen[cmd] = map[string]bool{}
			}
			seen[cmd][code] = true
			if strings.Contains(m[5], "--json") {
				seen[cmd]["json"] = true
			}
		}
	}
	for cmd, want := range exitCodesByCommand {
		cells := strings.Fields(want)
		for _, cell := range cells {
			if !seen[cmd][cell] {
				t.Errorf("%s: no script shows %s", cmd, cell)
			}
		}
		for cell := range seen[cmd] {
			if !slices.Contains(cells, cell) {
				t.Errorf("%s: ends with %s in a script, and not by the table", cmd, cell)
			}
		}
	}
	var look func(cmd *cobra.Command)
	look = func(cmd *cobra.Command) {
		if _, ok := exitCodesByCommand[cmd.CommandPath()]; !ok {
			t.Errorf("%s is not in the table", cmd.CommandPath())
		}
		for _, c := range cmd.Commands() {
			look(c)
		}
	}
	look(newRoot())
}

// commandOf returns the full name, such as "syncsh log cat", of the command that a command line
// invokes.
func commandOf(t *testing.T, root *cobra.Command, line string) string {
	words := strings.Fields(line)
	cmd, _, err := root.Find(words)
	if err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	if cmd.Parent() == nil && len(words) > 0 && (words[0] == "help" || words[0] == "__complete") {
		return "syncsh " + words[0]
	}
	return cmd.CommandPath()
}
