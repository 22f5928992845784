package arch

import (
	"go/ast"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// readers has the package that reads each built-in object, and the scripts that define its fields.
var readers = map[string][]string{
	"internal/builtin/ledger": {"scripts/ledger.lua"},
	"internal/builtin/queue":  {"scripts/queue.lua", "scripts/pqueue.lua", "scripts/lib/jobs*.lua"},
}

// watchedFields are those that the clients of every language watch while they wait for a job. So they are public.
var watchedFields = []string{"idle", "ready_count"}

// commonWords are the fields whose names also mean other things. They are rejected only where a reader is imported.
var commonWords = strings.Fields(`alarm amount at count current dead ended epoch expected followers from halted held holds kept keys
	kind last latest newest options order pages ready replaces since tag timer to total undo`)

var (
	ownField  = regexp.MustCompile(`\bself\.(\w+)`)
	rowClass  = regexp.MustCompile(`(?m)^---@class ledger\.Row\n(?:---@field .*\n)+`)
	rowField  = regexp.MustCompile(`@field (\w+)`)
	fieldPath = regexp.MustCompile(`^[\w.*]+$|^[\w.* ]*[*_][\w.* ]*$`) // a name, a path, or a list of those
)

// privateFields returns the fields that some scripts store in their objects, and in a ledger's rows.
func privateFields(t *testing.T, patterns []string) (fields []string) {
	for _, pattern := range patterns {
		files, _ := filepath.Glob(filepath.Join(moduleRoot(t), pattern))
		if len(files) == 0 {
			t.Fatalf("there is no %s", pattern)
		}
		for _, file := range files {
			source, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			inRows := rowField.FindAllSubmatch(rowClass.Find(source), -1)
			for _, match := range append(ownField.FindAllSubmatch(source, -1), inRows...) {
				fields = append(fields, string(match[1]))
			}
		}
	}
	return slices.DeleteFunc(fields, func(field string) bool { return slices.Contains(watchedFields, field) })
}

// A change to the layout of the ledger or of a queue concerns one Go package. The compiler finds its users.
func TestOnlyReadersNamePrivateFields(t *testing.T) {
	for reader, scripts := range readers {
		fields := privateFields(t, scripts)
		for _, s := range sources(t) {
			if readers[s.pkg] != nil || within([]string{"internal/test", "examples"}, s.pkg) {
				continue
			}
			// The table has the fields of all the other built-in objects.
			usesReader := slices.Contains(s.imports(), module+"/"+reader) && s.name != "internal/builtin/objects.go"
			ast.Inspect(s.ast, func(n ast.Node) bool {
				if spec, ok := n.(*ast.ValueSpec); ok && spec.Type != nil {
					if _, isEnumerated := spec.Type.(*ast.Ident); isEnumerated {
						return false // such as a kind in a report
					}
				}
				for _, name := range namesIn(n) {
					if slices.Contains(fields, name) && (usesReader || !slices.Contains(commonWords, name)) {
						t.Errorf("%s names the field %q, which only %s may know; if it means something else, add it to commonWords",
							s.fset.Position(n.Pos()), name, reader)
					}
				}
				return true
			})
		}
	}
}

// namesIn returns the names in a string literal, unless it is a sentence.
func namesIn(n ast.Node) []string {
	literal, ok := n.(*ast.BasicLit)
	if !ok || literal.Kind != token.STRING {
		return nil
	}
	text, _ := strconv.Unquote(literal.Value)
	if !fieldPath.MatchString(text) {
		return nil
	}
	return strings.Fields(strings.ReplaceAll(text, ".", " "))
}
