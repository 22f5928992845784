package generate

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/internal/shell/shelltest"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/scripts"
)

// paintScript is a script with type annotations that none of the built-in objects use.
const paintScript = `
---@alias Colour "red"|"blue"
---@class Wall
---@field colour Colour
---@field next? Wall
---@field sizes table<integer, number>
---@field [string] any
local Paint = object("paint", {strict = false})
function Paint:init() end
--- Paints.
---@param wall Wall # which one
---@param ... string|nil
---@return Wall[] walls
---@return integer ...
function Paint.replicated:all(wall, ...) end
---@param nothing Unknown
function Paint.query:raw(nothing) end
function Paint:here() end
`

func describe(t *testing.T, given ...command.Script) command.Description {
	t.Helper()
	f := shelltest.New()
	if _, _, err := f.Deploy(context.Background(), append(scripts.All(), given...)); err != nil {
		t.Fatal(err)
	}
	return f.Description()
}

// A third-party validator must accept the OpenAPI document for all built-in objects, and the
// document's schemas must accept and reject the expected sample values. The test needs Node.js and
// the packages in .ci/package.json.
func TestOpenAPIIsValid(t *testing.T) {
	effort.Integration(t)
	d := describe(t, command.Script{Name: "paint.lua", Source: paintScript})
	text, err := OpenAPI(d.Objects, signature.Read(&d), "/", "test")
	if err != nil {
		t.Fatal(err)
	}
	validate(t, text, validationCases(t))
	for _, name := range []string{"paint", "queue"} {
		o, _ := d.Object(name)
		plain, err := PlainOpenAPI([]command.Object{o}, signature.Read(&d), "/", "test")
		if err != nil {
			t.Fatal(err)
		}
		validate(t, plain, "")
	}
}

// validate runs validate.mjs on the text of a document.
func validate(t *testing.T, text []byte, cases string) {
	t.Helper()
	modules, err := filepath.Abs("../../.ci/node_modules")
	if err != nil {
		t.Fatal(err)
	}
	node, err := exec.LookPath("node")
	if _, found := os.Stat(filepath.Join(modules, "@seriousme")); err != nil || found != nil {
		t.Skip("needs node and npm ci --prefix .ci")
	}
	dir := t.TempDir()
	program, err := os.ReadFile("testdata/validate.mjs")
	if err != nil {
		t.Fatal(err)
	}
	for name, b := range map[string][]byte{"validate.mjs": program, "openapi.json": text} {
		if err := os.WriteFile(filepath.Join(dir, name), b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink(modules, filepath.Join(dir, "node_modules")); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(node, filepath.Join(dir, "validate.mjs"))
	cmd.Env = append(os.Environ(), "DOCUMENT="+filepath.Join(dir, "openapi.json"))
	cmd.Stdin = strings.NewReader(cases)
	if out, err := cmd.CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("%v\n%s", err, out)
	}
}

// validationCases returns test cases for the script validate.mjs, as one line of JSON each. A case
// has the location of a schema in the OpenAPI document, a request or response body, and whether the
// schema must accept that body.
func validationCases(t *testing.T) string {
	const requestSchema, responseSchema = "/post/requestBody/content/application~1json/schema", "/post/responses/200/content/application~1json/schema"
	var b strings.Builder
	for _, c := range []struct {
		method, part, value string
		fits                bool
	}{
		{"counter/inc", requestSchema, `[5]`, true},
		{"counter/inc", requestSchema, `{"by":5}`, true},
		{"counter/inc", requestSchema, `{}`, true},
		{"counter/inc", requestSchema, `[]`, true},
		{"counter/inc", requestSchema, `[{"$number":"inf"}]`, true},
		{"counter/inc", requestSchema, `["5"]`, false},
		{"counter/inc", requestSchema, `{"bye":5}`, false},
		{"counter/inc", requestSchema, `[5,6]`, false},
		{"counter/add", requestSchema, `[]`, false},
		{"counter/add", requestSchema, `{}`, false},
		{"counter/inc", responseSchema, `{"values":[5],"index":6}`, true},
		{"counter/inc", responseSchema, `{"values":["5"],"index":6}`, false},
		{"lock/try_acquire", responseSchema, `{"values":[null,"ann"],"index":6}`, true},
		{"lock/try_acquire", responseSchema, `{"values":[6],"index":6}`, true},
		{"lock/try_acquire", requestSchema, `["door",{"$bytes":"AAH/"},30]`, true},
		{"lock/try_acquire", requestSchema, `["door","ann"]`, false},
		{"kv/set", requestSchema, `["a",null]`, true},
		{"kv/set", requestSchema, `["a"]`, false},
		{"kv/put", requestSchema, `{"key":"a","value":null,"ttl":1}`, true},
		{"kv/put", requestSchema, `{"key":"a","ttl":1}`, false},
		{"kv/get", requestSchema, `{"key":true}`, true},
		{"kv/get", requestSchema, `{"key":["colour"]}`, false},
		{"kv/keys", responseSchema, `{"values":[["a",1,true]],"index":6}`, true},
		{"kv/keys", responseSchema, `{"values":[{}],"index":6}`, false},
		{"queue/reserve", responseSchema, `{"values":[{"id":2,"tries":1,"receipt":2,"value":"x"}],"index":6}`, true},
		{"queue/reserve", responseSchema, `{"values":[{"id":2,"tries":1,"value":"x"}],"index":6}`, false},
		{"queue/reserve", responseSchema, `{"values":[null],"index":6}`, true},
		{"rwlock/try_acquire", requestSchema, `["a","b","read",1]`, true},
		{"rwlock/try_acquire", requestSchema, `["a","b","both",1]`, false},
		{"paint/all", requestSchema, `[{"colour":"red","next":{"colour":"blue","sizes":{"3":1}},"sizes":[1,2]},"x",null]`, true},
		{"paint/all", requestSchema, `[{"colour":"red","next":{"colour":"green","sizes":[]},"sizes":[1,2]}]`, false},
		{"paint/all", requestSchema, `[{"colour":"red","sizes":{"$map":[[7,1.5]]}}]`, true},
		{"paint/all", requestSchema, `[{"colour":"red","sizes":{"$map":[["7",1.5]]}}]`, false},
		{"paint/all", responseSchema, `{"values":[[],1,2,3],"index":6}`, true},
		{"paint/all", responseSchema, `{"values":[[],1,"2"],"index":6}`, false},
		{"paint/raw", requestSchema, `[{"anything":1}]`, true},
		{"paint/raw", responseSchema, `{"values":[1,2],"index":6}`, true},
	} {
		line, err := json.Marshal([]any{"/paths/~1v1~1call~1" + strings.ReplaceAll(c.method, "/", "~1") + c.part, json.RawMessage(c.value), c.fits})
		if err != nil {
			t.Fatal(err)
		}
		b.Write(append(line, '\n'))
	}
	return b.String()
}

func TestOpenAPI(t *testing.T) {
	effort.Long(t)
	d := describe(t)
	o, _ := d.Object("lock")
	text, err := OpenAPI([]command.Object{o}, signature.Read(&d), "http://127.0.0.1:7400", "test")
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`"/v1/call/lock/try_acquire"`, `"warnings":{`, `"/v1/mirror/{object}":{"get"`, `"/v1/sync/{stream}":{"post"`, `"url":"http://127.0.0.1:7400"`, `"summary":"lock:acquire(name, owner, ttl, patience?)"`} {
		if !strings.Contains(string(text), want) {
			t.Errorf("no %s", want)
		}
	}
	many := make([]command.Object, methodsMax)
	for i := range many {
		many[i] = o
		many[i].Name = fmt.Sprint("lock", i)
	}
	if _, err := OpenAPI(many, signature.Read(&d), "/", "test"); err == nil {
		t.Error("a document without bounds")
	}
	// The document must omit lock:hold, which is a local method; counter, which was not requested;
	// and the type Handle, which only lock:hold uses.
	for _, other := range []string{"lock/hold", "counter", "Handle"} {
		if strings.Contains(string(text), other) {
			t.Errorf("has %s", other)
		}
	}
}
