// Package mutant has bugs that are planted into the code of production, so that the
// simulator can show that it finds them (make mutants).
//
// Each is a file of bugs/: what is wrong, then pairs of texts, the lines of a source
// file and what becomes of them. PLANTED is true there while that bug is the planted
// one. The code of production knows nothing of it: the changed sources are built by
// go build -overlay, all bugs in one program (internal/test/simulator).
package mutant

import (
	"embed"
	"fmt"
	"slices"
	"strings"
)

//go:embed bugs/*.txt
var bugs embed.FS

// importPath is that of this package, for sources that ask On.
const importPath = "github.com/syncsh/syncsh/internal/test/mutant"

const ownFile = "internal/test/mutant/mutant.go"

// Built tells whether the bugs are in this program: Sources makes it true.
const Built = false

var planted string

// On tells whether a bug is planted.
func On(bug string) bool { return planted == bug }

// Plant plants a bug and takes out the one before; "" is none. It is called while
// nothing else runs.
func Plant(bug string) { planted = bug }

// Names lists the bugs.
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

// An edit replaces lines of a source file.
type edit struct {
	bug, file, old, text string
}

// edits are those of a bug.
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

// Sources returns the source files, by their paths below the module's root, with all
// bugs in them. read gives a file as it is. Each text to replace must be in it once.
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
		if n := strings.Count(source, e.old); n != 1 || at(e) > 0 && source[at(e)-1] != '\n' {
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
	// On the line of the package clause: the others keep their numbers up to a bug.
	before, after, found := strings.Cut("\n"+out.String(), "\npackage ")
	name, rest, _ := strings.Cut(after, "\n")
	if !found {
		return "", fmt.Errorf("no package clause")
	}
	return strings.TrimPrefix(before+"\npackage "+name+"; import \""+importPath+"\"\n"+rest, "\n"), nil
}
