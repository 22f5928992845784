package spec

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// conversionSpec follows the three stages of examples/batches/README.md.
const conversionSpec = `
local ROWS = 10001 -- the last batch has one row

local function unconverted()
  local n = 0
  for _, row in pairs(wallets.rows) do
    if row.euros then n = n + 1 end
  end
  return n
end

test("a conversion survives the loss of the leader", {from = {"old/wallets.lua", "filler.lua"}}, function(t)
  filler:fill(ROWS)
  local leader = t:leader()
  t:deploy("both/wallets.lua")
  if t.seed == 0 then -- faults can delay the test until the conversion is over
    t:fails("doesn't match its schema", function() t:deploy("wallets.lua") end)
    t:truthy(wallets.rows[ROWS].euros, "the conversion is still running")
  end
  t:kill(leader)

  wallets:add(1, 7)
  wallets:add(ROWS - 1, 7)
  wallets:open()
  t:equal(wallets:cents(ROWS), 150)
  t:eventually(function() return wallets.rows[ROWS].cents end)
  t:equal(unconverted(), 0)

  t:deploy("wallets.lua")
  t:equal({wallets:cents(1), wallets:cents(2), wallets:cents(ROWS - 1), wallets:cents(ROWS + 1)}, {157, 150, 157, 0})
end)
`

const fillerScript = `
local Filler = object "filler"
function Filler.replicated:fill(rows)
  for id = 1, rows do wallets.rows[id] = {euros = 1.5} end
  wallets.last_id = rows
end
`

// The example's conversion in batches loses no row and no call if the leader dies midway. Its last deploy is refused
// until then.
func TestDocsConversionSurvivesFailover(t *testing.T) {
	effort.Long(t)
	page, err := os.ReadFile("../../../examples/batches/README.md")
	if err != nil {
		t.Fatal(err)
	}
	stages := regexp.MustCompile("(?s)```lua\n(-- wallets.lua\n.*?)```").FindAllStringSubmatch(string(page), -1)
	if len(stages) != 3 {
		t.Fatalf("the page has %d versions of wallets.lua, want 3", len(stages))
	}
	dir := t.TempDir()
	for name, text := range map[string]string{
		"old/wallets.lua":  stages[0][1],
		"both/wallets.lua": stages[1][1],
		"wallets.lua":      stages[2][1],
		"filler.lua":       fillerScript,
		"wallets_spec.lua": conversionSpec,
	} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	config := defaultConfig(effort.Pick[uint64](1, 2, SeedsDefault))
	if r, text := config.run(t, load(t, filepath.Join(dir, "wallets_spec.lua"))); !r.Passed {
		t.Error(text)
	}
}
