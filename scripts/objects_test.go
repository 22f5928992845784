package scripts_test

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/internal/shell/shelltest"
	"github.com/syncsh/syncsh/scripts"
)

var update = flag.Bool("update", false, "write docs/reference/OBJECTS.md")

// describeBuiltins returns the description of a cluster with all built-in objects deployed.
func describeBuiltins(t *testing.T) command.Description {
	t.Helper()
	f := shelltest.New()
	_, _, err := f.Deploy(context.Background(), scripts.All())
	if err != nil {
		t.Fatal(err)
	}
	return f.Description()
}

// readPageIntro returns the handwritten introduction of docs/reference/OBJECTS.md.
func readPageIntro(t *testing.T) string {
	t.Helper()
	intro, err := os.ReadFile("objects.md")
	if err != nil {
		t.Fatal(err)
	}
	return string(intro)
}

// docs/reference/OBJECTS.md must consist of its handwritten introduction plus the scripts' "---" doc
// comments. "make docs" regenerates it.
func TestPageIsFresh(t *testing.T) {
	var b bytes.Buffer
	b.WriteString(readPageIntro(t))
	d := describeBuiltins(t)
	signatures := signature.Read(&d)
	for _, o := range d.Objects {
		writeSection(&b, o, d)
		writeOptions(&b, o, signatures)
	}
	const page = "../docs/reference/OBJECTS.md"
	if *update {
		if err := os.WriteFile(page, b.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, b.Bytes()) {
		t.Error("docs/reference/OBJECTS.md is not what the scripts say: run make docs")
	}
}

// models maps an object to another that has many of its methods. Only the latter's section describes those.
var models = map[string]string{"pqueue": "queue", "semaphore": "rwlock"}

// writeSection writes an object's part of docs/reference/OBJECTS.md.
func writeSection(b *bytes.Buffer, o command.Object, d command.Description) {
	fmt.Fprintf(b, "\n## %s\n\n%s\n\n| method | what it does |\n|---|---|\n", o.Name, relink(paragraphs(signature.Text(o.Doc))))
	model, _ := d.Object(models[o.Name])
	var shared []string
	for _, kind := range []command.MethodKind{command.Replicated, command.QueryOnly, command.Local} {
		var rows []string
		for _, m := range o.Methods {
			if m.Kind != kind {
				continue
			}
			head, text := cells(m)
			inModel, _ := model.Method(m.Name)
			modelHead, modelText := cells(inModel)
			switch {
			case strings.Contains(text, "Called by a timer."):
				// The introduction says that these are left out.
			case text != modelText:
				rows = append(rows, fmt.Sprintf("| `%s` | %s |\n", head, text))
			case strings.ReplaceAll(head, o.Name+".", model.Name+".") != modelHead:
				rows = append(rows, fmt.Sprintf("| `%s` | As in `%s`. |\n", head, model.Name))
			default:
				shared = append(shared, "`"+m.Name+"`")
			}
		}
		if len(rows) > 0 {
			fmt.Fprintf(b, "| **%s** | |\n%s", kind, strings.Join(rows, ""))
		}
	}
	switch {
	case len(shared) == 0:
	case hasMethodsOf(o, model):
		fmt.Fprintf(b, "\nIt also has all other methods of [`%s`](#%[1]s).\n", model.Name)
	default:
		fmt.Fprintf(b, "\nAs in [`%s`](#%[1]s): %s.\n", model.Name, strings.Join(shared, ", "))
	}
}

// writeOptions lists the fields of each class that an object's methods take as a parameter.
func writeOptions(b *bytes.Buffer, o command.Object, signatures *signature.Signatures) {
	classes := map[string][]signature.Field{}
	for _, m := range o.Methods {
		for _, p := range signatures.Of(o.Name, m).Params {
			if class := signatures.Types.Resolve(p.Type); p.Type.Kind == signature.Named && class.Kind == signature.Record {
				classes[class.Text] = class.Fields
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(classes)) {
		var fields []string
		for _, f := range classes[name] {
			fields = append(fields, describeField(f))
		}
		fmt.Fprintf(b, "\n`%s` has %s.\n", name, strings.Join(fields, ", "))
	}
}

// describeField returns a field's declaration, followed by its comment in parentheses.
func describeField(f signature.Field) string {
	name := f.Name
	if f.Optional {
		name += "?"
	}
	text := fmt.Sprintf("`%s: %s`", name, f.Type)
	if f.Doc != "" {
		text += " (" + f.Doc + ")"
	}
	return text
}

// hasMethodsOf reports whether an object has every method of the model.
func hasMethodsOf(o, model command.Object) bool {
	return !slices.ContainsFunc(model.Methods, func(m command.Method) bool {
		_, ok := o.Method(m.Name)
		return !ok
	})
}

// cells returns a method's signature and description, escaped for a table.
func cells(m command.Method) (head, text string) {
	s := signature.Of(m)
	cell := strings.NewReplacer("|", `\|`, "\n", " ").Replace
	return cell(m.Name + s.String()), cell(relink(s.Doc))
}

// paragraphs joins the lines of a comment into paragraphs, which end at empty lines.
func paragraphs(doc string) string {
	var out []string
	for p := range strings.SplitSeq(doc, "\n\n") {
		out = append(out, strings.Join(strings.Fields(p), " "))
	}
	return strings.Join(out, "\n\n")
}

func TestEveryMethodIsDocumented(t *testing.T) {
	d := describeBuiltins(t)
	for _, o := range d.Objects {
		if o.Doc == "" {
			t.Errorf("%s has no documentation", o.Name)
		}
		for _, m := range o.Methods {
			if m.Doc == "" {
				t.Errorf("%s:%s has no documentation", o.Name, m.Name)
			}
			if !strings.Contains(m.Doc, "@return ") || strings.Count(m.Doc, "@param ") != len(m.Params) {
				t.Errorf("%s:%s lacks annotations", o.Name, m.Name)
			}
		}
	}
}

// The built-in objects have the methods of PySyncObj's ready-made objects (its "batteries"), as
// docs/PYSYNCOBJ.md promises.
func TestBatteriesAreCovered(t *testing.T) {
	d := describeBuiltins(t)
	for object, methods := range map[string]string{
		"counter": "set add sub inc get",
		"list":    "reset set append extend insert remove pop sort index count get len values",
		"dict":    "reset set setdefault update pop clear get len contains keys values items",
		"set":     "reset add remove discard pop clear update contains len members",
		"queue":   "configure put get qsize empty full",
		"pqueue":  "configure put get qsize empty full",
		"lock":    "try_acquire release is_acquired",
	} {
		o, _ := d.Object(object)
		for name := range strings.FieldsSeq(methods) {
			if _, ok := o.Method(name); !ok {
				t.Errorf("no method %s:%s", object, name)
			}
		}
	}
}

var linkToFile = regexp.MustCompile(`\]\(([A-Z.])`)

// relink adapts the links of a script's comment, which start from docs/, to a page in docs/reference/.
func relink(text string) string { return linkToFile.ReplaceAllString(text, "](../$1") }
