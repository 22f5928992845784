// Package mutant injects deliberate bugs into production code, to show that the simulator
// finds them (make release-check ONLY=mutants).
//
// Each file in bugs/ holds a description, followed by pairs of source lines and their
// replacement. In a replacement, PLANTED is true while that mutant is active. Production
// sources are not modified: go build -overlay compiles all mutants into one program
// (internal/test/simulator).
package mutant

import (
	"embed"
	"fmt"
	"slices"
	"strings"
)

//go:embed bugs/*.txt
var bugs embed.FS

// importPath is the import that mutated sources need in order to call On.
const importPath = "github.com/syncsh/syncsh/internal/test/mutant"

const ownFile = "internal/test/mutant/mutant.go"

// Built reports whether this program includes the mutants. In the overlay that Sources
// generates, it is true.
const Built = false

var planted string

// On reports whether the named mutant is active.
func On(bug string) bool { return planted == bug }

// Plant activates the named mutant and deactivates any other. An empty name deactivates
// all. Plant is not safe for concurrent use.
func Plant(bug string) { planted = bug }

func Names() []string {
	files, err := bugs.ReadDir("bugs")
	if err != nil {
		panic(err)
	}
	var names []string
	for _, f := range files {
		names = append(names, strings.TrimSuffix(f.Name(), ".txt"))
	}
	return names
}

type edit struct {
	bug, file, old, text string
}

func edits(bug string) ([]edit, error) {
	b, err := bugs.ReadFile("bugs/" + bug + ".txt")
	if err != nil {
		return nil, err
	}
	_, text, _ := strings.Cut(string(b), "\n\n")
	var list []edit
	for part := range strings.SplitSeq(strings.TrimPrefix(text, "-- "), "\n-- ") {
		head, lines, _ := strings.Cut(part, " --\n")
		switch last := len(list) - 1; {
		case head != "becomes":
			list = append(list, edit{bug: bug, file: head, old: lines + "\n"})
		case last < 0 || list[last].text != "":
			return nil, fmt.Errorf("%s: \"becomes\" section without preceding source lines", bug)
		default:
			list[last].text = strings.ReplaceAll(strings.TrimSuffix(lines, "\n")+"\n", "PLANTED", fmt.Sprintf("mutant.On(%q)", bug))
		}
	}
	return list, nil
}

// Sources returns the source files with all mutants applied, keyed by path relative to the
// module root. It calls read to get each original file. The text that a mutant replaces
// must occur exactly once in its file.
func Sources(read func(file string) ([]byte, error)) (map[string]string, error) {
	byFile := map[string][]edit{}
	for _, bug := range Names() {
		list, err := edits(bug)
		if err != nil {
			return nil, err
		}
		for _, e := range list {
			byFile[e.file] = append(byFile[e.file], e)
		}
	}
	own, err := read(ownFile)
	if err != nil {
		return nil, err
	}
	sources := map[string]string{ownFile: strings.Replace(string(own), "\nconst Built = false\n", "\nconst Built = true\n", 1)}
	for file, list := range byFile {
		b, err := read(file)
		if err != nil {
			return nil, err
		}
		if sources[file], err = change(string(b), list); err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
	}
	return sources, nil
}

func change(source string, list []edit) (string, error) {
	at := func(e edit) int { return strings.Index(source, e.old) }
	for _, e := range list {
		if n := strings.Count(source, e.old); n != 1 || (at(e) > 0 && source[at(e)-1] != '\n') {
			return "", fmt.Errorf("mutant %s: the lines to replace must occur exactly once, found %d times:\n%s", e.bug, n, e.old)
		}
	}
	slices.SortFunc(list, func(a, b edit) int { return at(a) - at(b) })
	var out strings.Builder
	end := 0
	for i, e := range list {
		if at(e) < end {
			return "", fmt.Errorf("mutants %s and %s replace the same line", list[i-1].bug, e.bug)
		}
		out.WriteString(source[end:at(e)] + e.text)
		end = at(e) + len(e.old)
	}
	out.WriteString(source[end:])
	// Put the import on the package line, to preserve line numbers up to the first mutant.
	before, after, found := strings.Cut("\n"+out.String(), "\npackage ")
	name, rest, _ := strings.Cut(after, "\n")
	if !found {
		return "", fmt.Errorf("no package clause")
	}
	return strings.TrimPrefix(before+"\npackage "+name+"; import \""+importPath+"\"\n"+rest, "\n"), nil
}
