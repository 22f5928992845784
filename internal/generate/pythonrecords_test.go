package generate

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
)

const recordsScript = `
---@class Profile
---@field name string
---@field phone? string
---@field home? {city: string, zip?: string}
---@class Receipt
---@field note? string
---@class OrdersPutRow
---@field other string
local Orders = object "orders"
---@param row {id: string, cents: integer, coupon?: string}
---@return Receipt
function Orders.replicated:put(row) end
---@return {id: string, cents: integer, coupon?: string}
---@return OrdersPutRow
function Orders.query:last() end
---@param profile Profile
function Orders.replicated:add(profile) end
`

// mypy --strict fails if a line that is marked "type: ignore" lacks that error.
const recordsProgram = `from syncsh import Cluster, Orders, Orders_put_row, OrdersPutRow

orders = Orders(Cluster())
row: Orders_put_row = {"id": "a", "cents": 5, "coupon": None}
orders.put({"id": "a", "cents": "5"})  # type: ignore[typeddict-item]
orders.put({"id": "a", "cents": 5, "cupon": "x"})  # type: ignore[typeddict-unknown-key]
orders.put(orders.last()[0])
named: OrdersPutRow = orders.last()[1]
orders.put(row)["note"].upper()
orders.add({"name": "ann", "phone": None, "home": {"city": "Oslo", "zip": None}})
orders.add({"name": None})  # type: ignore[typeddict-item]
`

// Inline records are typed. An optional field accepts None, unless its record is only ever returned.
func TestPythonRecordTypes(t *testing.T) {
	requirePrograms(t, "mypy")
	d := describe(t, command.Script{Name: "orders.lua", Source: recordsScript})
	orders, _ := d.Object("orders")
	dir := t.TempDir()
	for name, text := range map[string][]byte{"syncsh.py": Python([]command.Object{orders}, signature.Read(&d)), "app.py": []byte(recordsProgram)} {
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	mypy := exec.Command("mypy", "--strict", "--cache-dir", os.DevNull, "app.py")
	mypy.Dir = dir
	if out, err := mypy.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
