package generate

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
)

// Whatever the classes use of a runtime must be in its module "support". Otherwise they would work
// in a self-contained client, and fail with the package.
func TestSupportIsComplete(t *testing.T) {
	d := describe(t, command.Script{Name: "names.lua", Source: awkwardNamesScript})
	for name, test := range map[string]struct {
		language      *language
		defined, docs string
		supported     []string
	}{
		"Python": {
			language:  python,
			defined:   `(?m)^(?:class |def |async def )?(\w+)[(: ]`,
			docs:      `(?s:""".*?""")|#.*`,
			supported: namesIn(pythonRuntime+"support.py", pySupport),
		},
		"TypeScript": {
			language:  typescript,
			defined:   `(?m)^(?:export )?(?:async )?(?:class|function|interface|type|const) (\w+)`,
			docs:      `(?s:/\*\*.*?\*/)`,
			supported: append(namesIn(typescriptRuntime+"support.ts", tsSupport), namesIn(typescriptRuntime+"support.ts", tsSupportTypes)...),
		},
	} {
		l := test.language
		classes := l.classes(d.Objects, signature.Read(&d), Package{}).text()
		code := regexp.MustCompile(test.docs+`|"[^"\n]*"|\.\w+`).ReplaceAllString(classes, "")
		var global []string
		for _, m := range regexp.MustCompile(test.defined).FindAllStringSubmatch(l.join(l.modules+" "+l.helpers), -1) {
			// Other names in lower case are also those of parameters and methods.
			if m[1] != strings.ToLower(m[1]) || m[1][0] == '_' {
				global = append(global, m[1])
			}
		}
		present := identifiersIn(code)
		used := slices.DeleteFunc(global, func(name string) bool { return !present[name] })
		if len(used) < 5 {
			t.Errorf("%s: the classes use only %v", name, used)
		}
		for _, u := range used {
			if !slices.Contains(test.supported, u) {
				t.Errorf("%s: support lacks %s", name, u)
			}
		}
	}
}

// Users keep the files that the last release generated, so whatever those import must remain.
func TestSupportKeepsReleasedNames(t *testing.T) {
	for module, released := range map[string]string{
		pythonRuntime + "support.py": `Cluster Consumer HeldLock LiveQuery _Accessor _Describe _Future _Pages _as_dict _as_list _change_list_item
			_delete_dict_item _dict_item _in_thread _list_item _set_attribute`,
		typescriptRuntime + "support.ts": `Cluster Mirror MirrorOptions ConsumeOptions HeldLock HoldOptions ReservedJob _liveOptions
			consumeQueue holdLock requireVersion`,
	} {
		present := identifiersIn(source(module))
		for name := range strings.FieldsSeq(released) {
			if !present[name] {
				t.Errorf("%s lacks %s", module, name)
			}
		}
	}
}
