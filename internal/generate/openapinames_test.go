package generate

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/internal/shell/shelltest"
)

// Classes keep their names, even those that a code generator would also derive from the rest of the document.
func TestOpenAPINamesGiveWayToClasses(t *testing.T) {
	classes := []string{"Problem", "SyncshProblem", "Timeout", "IdempotencyKey", "Object", "String", "SolveResult", "SolveArguments"}
	var definitions, returns string
	for _, class := range classes {
		definitions += fmt.Sprintf("---@class %s\n---@field text string\n\n", class)
		returns += fmt.Sprintf("---@return %s\n", class)
	}
	source := definitions + "local Quiz = object 'quiz'\n" + returns + "function Quiz.replicated:solve(answer) end"
	f := shelltest.New()
	if _, _, err := f.Deploy(t.Context(), []command.Script{{Name: "quiz.lua", Source: source}}); err != nil {
		t.Fatal(err)
	}
	d := f.Description()
	quiz := slices.DeleteFunc(slices.Clone(d.Objects), func(o command.Object) bool { return o.Name != "quiz" })

	type generator func([]command.Object, *signature.Signatures, string, string) ([]byte, error)
	for form, generate := range map[string]generator{"full": OpenAPI, "plain": PlainOpenAPI} {
		text, err := generate(quiz, signature.Read(&d), "/", "test")
		var doc document
		if err == nil {
			err = json.Unmarshal(text, &doc)
		}
		if err != nil {
			t.Fatal(err)
		}
		uses := map[string]int{}
		for _, section := range doc.Components {
			for name := range section {
				uses[foldName(name)]++
			}
		}
		for _, title := range regexp.MustCompile(`"title":"(\w+)"`).FindAllStringSubmatch(string(text), -1) {
			uses[foldName(title[1])]++
		}
		for _, class := range classes {
			if n := uses[foldName(class)]; n != 1 || doc.Components["schemas"][class] == nil {
				t.Errorf("%s: %d types are named like %s, want only its schema", form, n, class)
			}
		}
		for _, ref := range regexp.MustCompile(`#/components/(\w+)/([^"]+)`).FindAllStringSubmatch(string(text), -1) {
			if doc.Components[ref[1]][ref[2]] == nil {
				t.Errorf("%s: %s refers to nothing", form, ref[0])
			}
		}
	}
}
