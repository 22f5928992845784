package page

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/cluster"
)

// A field that is left empty must not delete the key, even if a later field is filled.
func TestEmptyValueDeletesNoKey(t *testing.T) {
	t.Parallel()
	admin, _ := startShop(t)
	cluster.DeployBuiltins(t, admin, "kv")
	must(admin.Call(t.Context(), "kv", "set", "a", 5))
	c := openConsole(t, admin)
	if must(c.methods(t.Context(), "kv", "put")).Form.Params[1].Optional {
		t.Error("the form says that the value is optional")
	}
	put := func(value string) error {
		args := []argument{{"key", "a", syntaxWord}, {"value", value, syntaxWord}, {"ttl", "60", syntaxNumber}}
		_, err := c.call(t.Context(), call{Object: "kv", Method: "put", Args: args})
		return err
	}
	if err := put(""); err == nil || !strings.Contains(err.Error(), "value is missing") {
		t.Errorf("an empty value: got %v, want a refusal", err)
	}
	checkLua(t, admin, `kv:get("a") == 5`)
	if err := put("nil"); err != nil {
		t.Error(err)
	}
	checkLua(t, admin, `kv:get("a") == nil`)
}
