package generate

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/internal/test/effort"
)

const tsc = "../../.ci/node_modules/.bin/tsc"

// awkwardNamesScript is a Lua script whose identifiers are reserved or invalid in at least one of
// the languages that clients are generated for.
const awkwardNamesScript = `
---@class class
---@field from integer
---@field ["a b"] string
---@class Map
---@field of? Map
---@alias Loop {a: Loop, b: Loop, c: Loop, d: Loop, e: Loop}[]
local Map = object("map", {strict = false})
function Map:init() end
--- Ends a comment: */ """ \
---@param default Map
---@param from? class
---@param constructor? true|1.5|"*/"
---@return class, Map?
function Map.replicated:import(default, from, constructor) end
---@param loop Loop
function Map.query:constructor(loop, more, self, ...) end
function Map.query:pass(self_, new) end
function Map.query:pass_(_, _, _2, v, __debug__) end
---@param t {a: integer, a: string}
---@return string class
---@return integer default
---@return any ...
---@return any ...
function Map.query:__init__(t) end
--- Latin-1: ` + "\xe9" + `
function Map.query:__slots__() end
function Map.query:submit() end
function Map.query:property() end
function Map.query:float(max_staleness, ...) end
function Map.query:live(options) end
function Map.query:__proto__() end
local AsyncMap = object "async_map"
local Any = object "any"                     -- a type in Python
function Any:init() end
local Cluster = object "cluster"
function Cluster:init() end
local A = object "a_b"
function A:init() end
local B = object "aB"
function B:init() end
`

// The clients generated for all built-in objects, and for objects with awkward names, must be valid
// programs. They are only checked here; the tests in internal/test/suite/clients run them.
func TestClients(t *testing.T) {
	d := describe(t, marketScript, command.Script{Name: "paint.lua", Source: paintScript}, command.Script{Name: "names.lua", Source: awkwardNamesScript})
	// A generated client contains fixed runtime code and a class for each object. To check that a
	// class name never clashes with a name in the runtime code, add an object named after every
	// capitalized word in the Python and TypeScript runtime code.
	words := regexp.MustCompile(`\b[A-Z][A-Za-z0-9]*\b`).FindAllString(joinPython(pythonModules+" "+python.helpers)+joinTypeScript(typescriptModules+" "+typescript.helpers), -1)
	for _, word := range slices.Compact(slices.Sorted(slices.Values(words))) {
		d.Objects = append(d.Objects, command.Object{Name: word})
	}
	dir := t.TempDir()
	clients := map[string][]byte{"ts": TypeScript(d.Objects, signature.Read(&d)), "py": Python(d.Objects, signature.Read(&d))}
	for ext, text := range clients {
		if err := os.WriteFile(filepath.Join(dir, "syncsh."+ext), text, 0o600); err != nil {
			t.Fatal(err)
		}
		for _, class := range []string{"Map_", "Cluster_", "AB", "AB_", "Class", "Lock", "Queue", "Set", "Event_", "AsyncMap", "LocalNode"} {
			if !regexp.MustCompile(`(class|interface) ` + class + `[ :]|\n` + class + ` = TypedDict`).Match(text) {
				t.Errorf("%s: no class %s", ext, class)
			}
		}
	}
	// An .mts file, which is an ES module in any project, reserves some syntax for JSX.
	if err := os.WriteFile(filepath.Join(dir, "objects.mts"), clients["ts"], 0o600); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(clients["py"]), "class Any_:") {
		t.Error("py: no class Any_")
	}
	for _, test := range []string{"const [token] = await x.try_acquire_results(...); if (token !== null)", "const [allowed] = await x.allow_results(...); if (allowed)"} {
		if !strings.Contains(string(clients["ts"]), test) {
			t.Errorf("ts: no doc comment with %s", test)
		}
	}
	for _, command := range [][]string{
		{"node", tsc, "--strict", "--skipLibCheck", "--target", "es2022", "--noEmit", filepath.Join(dir, "syncsh.ts"), filepath.Join(dir, "objects.mts")},
		{"python3", "-W", "error", "-c", "import sys; sys.dont_write_bytecode = True; sys.path[0] = sys.argv[1]; import syncsh; syncsh.Map(syncsh.Cluster()).submit_.submit; syncsh.LocalNode_.close", dir},
	} {
		t.Run(command[0], func(t *testing.T) {
			requirePrograms(t, command[0], tsc)
			if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
				t.Errorf("%v\n%s", err, out)
			}
		})
	}
}

// Methods return the runtime's public types. If an object has the name of one, the object keeps it,
// and the type gets an underscore.
func TestResultsHavePublicTypes(t *testing.T) {
	effort.Long(t)
	d := describe(t, command.Script{Name: "taken.lua", Source: `object "watch" object "mirror" object "consumer"`})
	for name, test := range map[string]struct {
		text []byte
		want []string
	}{
		"Python":     {Python(d.Objects, signature.Read(&d)), []string{"class Watch:", "-> Watch_:", "-> Mirror_:", "-> Consumer_:", "-> LiveQuery["}},
		"TypeScript": {TypeScript(d.Objects, signature.Read(&d)), []string{"export class Mirror {", "export class Mirror_<", "options?: MirrorOptions): Promise<Mirror_<", "): Store<T>"}},
		"Python with the package": {
			PythonImporting(d.Objects, signature.Read(&d), Package{}), []string{"Consumer as Consumer_", "-> Consumer_:", "-> LiveQuery["},
		},
		"TypeScript with the package": {
			TypeScriptImporting(d.Objects, signature.Read(&d), Package{}), []string{"Mirror as Mirror_, MirrorOptions", "Promise<Mirror_<"},
		},
	} {
		for _, want := range test.want {
			if !strings.Contains(string(test.text), want) {
				t.Errorf("%s: the client lacks %q", name, want)
			}
		}
	}
}

// shadowingScript is a script whose methods have the names of Python's built-in types, so they hide
// those types inside the generated class.
const shadowingScript = `
---@class Order
---@field id? integer
---@field customer string
local Shop = object "shop"
function Shop.query:int() end
function Shop.query:list() end
---@param kind "list"|"int"
---@param limit integer
---@return Order[]
function Shop.query:search(kind, limit) end
`

// shadowingProgram is a Python program that uses the client generated from shadowingScript. Each
// line marked "type: ignore" must have the named type error. If it doesn't, mypy --strict fails
// because the comment is unused.
const shadowingProgram = `from syncsh import Cluster, Consumer, Dict, Mirror, Order, Queue, Shop, Watch

for order in Shop(Cluster()).search("list", 1):
    print(order["customer"].upper())
count: int = len(Shop(Cluster()).submit.search("list", 1).result())
wrong: int = Shop(Cluster()).submit.search("list", 1).result()  # type: ignore[assignment]
enough: Order = {"customer": "ann"}
lacking: Order = {"id": 1}  # type: ignore[typeddict-item]
prices = Dict(Cluster())
print(len(prices), [prices[key] for key in prices if key in prices])
prices.update({"tea": 2}.items())
with Shop(Cluster().acting_as("ann")).live.search("list", 1, max_staleness=None) as orders:
    orders.on_change(lambda found: found[0]["customer"].upper())
    wrong = orders.value  # type: ignore[assignment]
    mirror: Mirror = orders
watch: Watch = Cluster().watch("shop")
events: Watch = Cluster().events("*")
jobs: Consumer = Queue(Cluster()).consume()
prices.live.keys()  # type: ignore[call-arg]
prices.tea = 3  # type: ignore[attr-defined]
`

// The Python client generated for all built-in objects, and a program that uses it, must pass both
// mypy and pyright.
func TestPythonPassesTypeCheckers(t *testing.T) {
	effort.Integration(t)
	d := describe(t, marketScript, command.Script{Name: "shop.lua", Source: shadowingScript})
	dir := t.TempDir()
	for name, text := range map[string][]byte{"syncsh.py": Python(d.Objects, signature.Read(&d)), "app.py": []byte(shadowingProgram)} {
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	pyright, err := filepath.Abs("../../.ci/node_modules/.bin/pyright")
	if err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{
		{"mypy", "--strict", "--cache-dir", os.DevNull, "app.py"},
		{pyright, "--warnings", "--pythonversion", "3.9", "app.py", "syncsh.py"},
	} {
		t.Run(filepath.Base(args[0]), func(t *testing.T) {
			if _, err := exec.LookPath(args[0]); err != nil {
				t.Skip("needs " + filepath.Base(args[0]))
			}
			t.Parallel()
			checker := exec.Command(args[0], args[1:]...)
			checker.Dir = dir
			if out, err := checker.CombinedOutput(); err != nil {
				t.Errorf("%v\n%s", err, out)
			}
		})
	}
}

func TestSizeFollowsPrototypes(t *testing.T) {
	effort.Long(t)
	d := describe(t)
	counter, _ := d.Object("counter")
	counter.Prototype = "counter"
	without := len(Python(d.Objects, signature.Read(&d)))
	for i := 1; i <= 3000; i++ {
		counter.Name = fmt.Sprint("visits", i)
		d.Objects = append(d.Objects, counter)
		if i == instancesMax && !strings.Contains(string(Python(Classes(d.Objects), signature.Read(&d))), "class Visits1:") {
			t.Error("a few instances have no classes")
		}
	}
	if with := len(Python(Classes(d.Objects), signature.Read(&d))); with != without {
		t.Errorf("%d bytes with instances, %d without", with, without)
	}
	if text, err := OpenAPI(d.Objects, signature.Read(&d), "/", "test"); err != nil || strings.Contains(string(text), "visits1") {
		t.Errorf("OpenAPI: %d bytes, %v", len(text), err)
	}
}

// requirePrograms skips the test if one of the programs is missing.
func requirePrograms(t *testing.T, programs ...string) {
	t.Helper()
	effort.Integration(t)
	for _, name := range programs {
		if _, err := exec.LookPath(name); err != nil {
			t.Skipf("needs node, python3 and 'npm ci --prefix .ci': no %s", filepath.Base(name))
		}
	}
}

// Two scripts each declare Item. The clients must not depend on the order in which they were
// deployed, even if their objects sort in the other order than their files.
func TestClassesOfTheSameName(t *testing.T) {
	effort.Long(t)
	script := func(name, object, field string) command.Script {
		return command.Script{Name: name, Source: fmt.Sprintf(
			"---@class Item\n---@field %s\nlocal T = object %q\n---@param item Item\nfunction T.query:check(item) end", field, object)}
	}
	goods, orders := script("goods.lua", "store", "zip string"), script("orders.lua", "orders", "id integer")
	var outputs []string
	for _, given := range [][]command.Script{{goods, orders}, {orders, goods}} {
		d := describe(t, given...)
		signatures := signature.Read(&d)
		document, err := OpenAPI(d.Objects, signatures, "/", "test")
		if err != nil {
			t.Fatal(err)
		}
		client := string(TypeScript(d.Objects, signatures))
		if !strings.Contains(client, "interface Item ") || !strings.Contains(client, "interface GoodsItem ") {
			t.Errorf("with %s first, the classes are %q", given[0].Name, regexp.MustCompile(`interface \w*Item\w*`).FindAllString(client, -1))
		}
		outputs = append(outputs, client+string(document))
	}
	if outputs[0] != outputs[1] {
		t.Error("the output depends on the order of the scripts")
	}
}

// An alias of a record keeps its name, like a class.
func TestAliasesOfRecordsKeepTheirNames(t *testing.T) {
	d := describe(t, command.Script{Name: "shapes.lua", Source: `
---@alias Point {x: integer}
---@alias Size {width: integer}
local S = object "shapes"
---@param at Point
---@param size Size
function S.query:fits(at, size) end`})
	if want := "fits(at: Point, size: Size)"; !strings.Contains(string(TypeScript(d.Objects, signature.Read(&d))), want) {
		t.Errorf("missing: %s", want)
	}
}
