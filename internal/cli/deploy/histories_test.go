package deploy

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/jsonvalue"
	"github.com/syncsh/syncsh/internal/shell/shelltest"
	"github.com/syncsh/syncsh/internal/wire"
)

// TestHistories plays testdata/histories.txt, which explains its own format.
func TestHistories(t *testing.T) {
	table, err := os.ReadFile("testdata/histories.txt")
	if err != nil {
		t.Fatal(err)
	}
	for paragraph := range strings.SplitSeq(strings.TrimSpace(string(table)), "\n\n") {
		lines := strings.Split(paragraph, "\n")
		title := strings.TrimPrefix(lines[0], "# ")
		steps := slices.DeleteFunc(lines, func(line string) bool { return strings.HasPrefix(line, "#") })
		if len(steps) == 0 {
			continue
		}
		t.Run(title, func(t *testing.T) {
			t.Chdir(t.TempDir())
			p := playback{T: t, cluster: shelltest.New()}
			p.ignored = p.cluster.Description()
			for _, step := range steps {
				p.play(step)
			}
		})
	}
}

// A playback plays one history, with its project in the current directory.
type playback struct {
	*testing.T
	cluster *shelltest.Cluster
	ignored command.Description // what the cluster had at first
}

func (p playback) play(step string) {
	if file, ok := strings.CutPrefix(step, "$ rm "); ok {
		if err := os.Remove(file); err != nil {
			p.Fatal(err)
		}
		return
	}
	row, isCommand := strings.CutPrefix(step, "$ ")
	if !isCommand {
		file, source, _ := strings.Cut(step, ":")
		p.write(file, source)
		return
	}
	columns := strings.Split(row, "|")
	want := strings.TrimSpace(columns[1])
	got, err := p.run(strings.Fields(columns[0]))
	part, fails := strings.CutPrefix(want, "fails: ")
	switch {
	case err == nil && got != want:
		p.Fatalf("%s\ngot the outcome %q", step, got)
	case err != nil && (!fails || !strings.Contains(err.Error(), part)):
		p.Fatalf("%s\ngot the error %v", step, err)
	}
	if got := p.releases(); got != strings.TrimSpace(columns[2]) {
		p.Fatalf("%s\ngot the objects %s", step, got)
	}
}

var defineCall = regexp.MustCompile(`define\(("\w+"), (\d+|\w+:release\(\))\)`)

func (p playback) write(file, source string) {
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		p.Fatal(err)
	}
	source = defineCall.ReplaceAllString(source, "local O = object($1) function O.query:release() return $2 end")
	writeFiles(p.T, ".", map[string]string{file: source})
}

func (p playback) run(words []string) (outcome string, err error) {
	switch words[0] {
	case "create":
		p.cluster.Create(words[1], words[2])
		return "ok", nil
	case "drop":
		return "ok", p.cluster.Drop(p.Context(), words[1])
	}
	project, err := deployPaths(p.Context(), p.cluster, words[1:])
	var skipped []string
	for _, f := range project.SkippedFiles(SkippedScripts) {
		skipped = append(skipped, f.File)
	}
	if len(skipped) == 0 {
		return "ok", err
	}
	return "skips " + strings.Join(skipped, ", "), err
}

// releases returns the column OBJECTS.
func (p playback) releases() string {
	d := p.cluster.Description()
	var list []string
	for _, name := range slices.Sorted(slices.Values(d.ObjectNames())) {
		if _, ok := p.ignored.Object(name); !ok {
			list = append(list, name+"="+p.release(name))
		}
	}
	return strings.Join(list, " ")
}

func (p playback) release(object string) string {
	query := command.AppendQuery(nil, object, "release", codec.AppendArrayLen(nil, 0))
	r, err := p.cluster.Exec(p.Context(), wire.OpQuery, wire.Linearizable, query)
	if err != nil {
		return "off"
	}
	values, err := jsonvalue.Append(nil, r.Values)
	if err != nil {
		p.Fatal(err)
	}
	return strings.Trim(string(values), "[]")
}
