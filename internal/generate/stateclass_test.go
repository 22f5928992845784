package generate

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
)

// marketScript has a schema that is named like its object's class, and that a method returns.
var marketScript = command.Script{Name: "market.lua", Source: `---@class Listing
---@field price integer

--- A market for listings.
---@class Market: syncsh.Object<Market>
--- The remark on a field.
---@field listings table<string, Listing>
---@field closed? boolean
local Market = object("market", {schema = "Market"})
function Market:init() self.listings = {} end

---@return Market
function Market.query:all() return {listings = self.listings, closed = self.closed} end
`}

// The object keeps its name and its doc comment, and nothing of the annotations joins that.
// The tests that run each language's checker include marketScript.
func TestSchemaLeavesTheClientClassAlone(t *testing.T) {
	d := describe(t, marketScript)
	market, _ := d.Object("market")
	objects := []command.Object{market}
	signatures := signature.Read(&d)
	wrappers, err := Go(objects, signatures, "main")
	if err != nil {
		t.Fatal(err)
	}
	document, err := OpenAPI(objects, signatures, "/", "test")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		text []byte
		want []string
	}{
		{TypeScript(objects, signatures), []string{"/** A market for listings. */\nexport class Market {", "all(): Promise<Market_>"}},
		{Python(objects, signatures), []string{"class Market:\n    \"\"\"A market for listings.\"\"\"", "def all(self) -> Market_:"}},
		{wrappers, []string{"// A market for listings.\ntype Market struct{ object", "(value Market_, err error)"}},
		{document, []string{`"A market for listings."`, `"#/components/schemas/Market"`}},
	} {
		for _, want := range c.want {
			if !strings.Contains(string(c.text), want) {
				t.Errorf("missing: %s", want)
			}
		}
		for _, leak := range []string{"@class", "@field", "syncsh.Object", "The remark on a field"} {
			if strings.Contains(string(c.text), leak) {
				t.Errorf("the output with %q also has %q", c.want[0], leak)
			}
		}
	}
}
