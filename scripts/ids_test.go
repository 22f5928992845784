package scripts_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// Every method rejects an id or a name of the wrong type, such as "5" for 5, instead of silently
// changing or finding nothing. The methods' annotations give the right types. The calls come from a
// chunk, because a client's arguments would be checked before the method runs.
func TestIDsOfTheWrongTypeAreRejected(t *testing.T) {
	effort.Long(t)
	idParams := strings.Fields("id receipt token generation claim name key owner account player service party candidate")
	timerMethods := strings.Fields("expire fire refill sweep")
	validValue := map[string]any{"string": "5", "integer": 5, "number": 5}
	wrongValue := map[string]any{"string": 5, "integer": "5"}
	annotation := regexp.MustCompile(`@param (\w+)\?? (\S+)`)

	library, tried := newLibrary(t), 0
	for _, object := range describeBuiltins(t).Objects {
		for _, method := range object.Methods {
			name := object.Name + ":" + method.Name
			if method.Kind == command.Local || slices.Contains(timerMethods, method.Name) || name == "barrier:forget" {
				continue
			}
			typeOf := map[string]string{}
			for _, match := range annotation.FindAllStringSubmatch(method.Doc, -1) {
				typeOf[match[1]] = match[2]
			}
			for position, param := range method.Params {
				if !slices.Contains(idParams, param) || wrongValue[typeOf[param]] == nil {
					continue
				}
				var args []any
				for _, other := range method.Params {
					args = append(args, validValue[typeOf[other]])
				}
				args[position] = wrongValue[typeOf[param]]
				tried++
				encoded, err := client.EncodeArgs(args...)
				if err != nil {
					t.Fatal(err)
				}
				if library.apply(command.AppendExec(nil, name+"(...)", encoded)) == "" {
					t.Errorf("%s accepts %#v as its %s", name, args[position], param)
				}
			}
		}
	}
	if tried == 0 {
		t.Fatal("found no annotated ids")
	}
}
