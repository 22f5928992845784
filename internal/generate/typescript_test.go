package generate

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
)

const verdictsScript = `
---@alias Outcome string|false
local Stock = object "stock"
---@return boolean sold
---@return string? reason
function Stock.replicated:take() end
---@return string? user
---@return string? reason
function Stock.query:check() end
---@return Outcome receipt
---@return string? reason
function Stock.replicated:order() end
---@return boolean ok
---@return string ...
function Stock.replicated:validate() end
---@return integer[] page
---@return string? cursor
function Stock.query:page() end
---@return any value
---@return integer version
function Stock.query:raw() end
---@return string? name
function Stock.query:name() end
`

// An array is always truthy, so a method whose first result may be nil or false returns only that.
func TestTypeScriptReturnsOnlyAVerdict(t *testing.T) {
	d := describe(t, command.Script{Name: "stock.lua", Source: verdictsScript})
	text := string(TypeScript(d.Objects, signature.Read(&d)))
	for _, want := range []string{
		"  take(): Promise<boolean> {\n    return this.#cluster.call(this.#name, \"take\", []);",
		"  take_results(): Promise<[sold: boolean, reason: string | null]> {\n    return this.#cluster.call(this.#name, \"take\", [], 2);",
		"  check(): Promise<string | null> {",
		"  check: async (options?: MirrorOptions): Promise<Mirror<string | null>>",
		"  check_results: async (",
		"  order(): Promise<string | false> {",
		"  validate(): Promise<boolean> {",
		"  page(): Promise<[",
		"  raw(): Promise<[",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the client lacks %q", want)
		}
	}
	if strings.Contains(text, "name_results") {
		t.Error("a method with one result has a second form")
	}
}

// A built-in method that refuses nothing keeps its array.
func TestTypeScriptVerdictsOfBuiltInObjects(t *testing.T) {
	d := describe(t)
	want := map[string]string{
		"election": "elect stand", "kv": "swap", "lock": "acquire is_acquired try_acquire", "ratelimiter": "allow",
		"rwlock": "acquire is_held", "scheduler": "claim", "semaphore": "acquire is_held", "value": "set_version swap",
	}
	secondForm := regexp.MustCompile(`\n  (\w+)_results\(`)
	for _, o := range d.Objects {
		var verdicts []string
		for _, match := range secondForm.FindAllSubmatch(TypeScript([]command.Object{o}, signature.Read(&d)), -1) {
			verdicts = append(verdicts, string(match[1]))
		}
		slices.Sort(verdicts)
		if got := strings.Join(verdicts, " "); got != want[o.Name] {
			t.Errorf("%s: the methods %q return only their first result, want %q", o.Name, got, want[o.Name])
		}
	}
}
