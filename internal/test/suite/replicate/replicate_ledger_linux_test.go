package replicate

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/scripts"
)

// ledgerOfRelease017 returns the ledger's script from that release's backup.
func ledgerOfRelease017(t *testing.T) string {
	snapshot, err := persist.OpenSnapshotFile("../../release/testdata/2955ab37/backup.snap", nil)
	nodetest.NoError(t, err)
	defer snapshot.Close()
	m, err := luafsm.Restore(snapshot, luafsm.Options{})
	nodetest.NoError(t, err)
	deployed := m.Setup().Scripts()
	return deployed[slices.IndexFunc(deployed, func(s command.Script) bool { return s.Name == "ledger.lua" })].Source
}

// While a ledger is converted, each report on its payments fails, and a copy of its former table keeps its rows.
// The deploy waits for the conversion, so the reports that follow it are complete.
func TestReportsOnALedgerAreNeverShort(t *testing.T) {
	w := newWarehouse(t, 1).start(`object "unused"`)
	old := filepath.Join(t.TempDir(), "ledger.lua")
	nodetest.NoError(t, os.WriteFile(old, []byte(ledgerOfRelease017(t)), 0o600))
	w.Syncsh("deploy", old)
	for _, prefix := range []string{"a", "b", "c"} {
		w.Syncsh("exec", `ledger:open("ann") for i = 1, 1000 do ledger:deposit("ann", 2, "`+prefix+`-key" .. i) end`)
	}
	w.once(0, "3000 written", "ledger.keys")

	ledger, _ := scripts.Get("ledger.lua")
	ledger.Source = strings.Replace(ledger.Source, "conversion_pause = 0.005", "conversion_pause = 3600", 1)
	_, _, err := w.admin.Deploy(t.Context(), []client.Script{ledger})
	nodetest.NoError(t, err)
	const incomplete = "ledger.payments is incomplete"
	for _, args := range [][]string{
		{"sql", "select sum(amount) from ledger.payments"},
		{"sql", `select count(*) from "@ledger".payments`},
		{"export", "ledger.payments"},
	} {
		if out, err := w.Command(args...).CombinedOutput(); err == nil || !strings.Contains(string(out), incomplete) {
			t.Errorf("%q: got %.200q and %v, want the error %q", args, out, err, incomplete)
		}
	}
	w.once(1, incomplete, "ledger.payments")
	w.once(1, "keys is not a table in ledger", "ledger.keys") // the only error at which release 0.17 stops too
	w.pg.expect("select count(*) from ledger.keys", "3000")

	_, _, err = w.admin.Deploy(t.Context(), []client.Script{{Name: "ledger.lua", Source: strings.Replace(ledger.Source, "= 3600", "= 0.2", 1)}})
	nodetest.NoError(t, err)
	w.Syncsh("call", "ledger", "expire")
	w.Syncsh("deploy", "ledger")
	w.once(0, "3000 written", "ledger.payments")
	w.pg.expect(`select sum(amount), min("to"), pg_typeof(min(amount)) from ledger.payments`, "6000|ann|bigint")
}

func TestCopyKeepsATableThatTheSchemaHasLost(t *testing.T) {
	w := newWarehouse(t, 1).start(`object "unused"`)
	path := filepath.Join(t.TempDir(), "box.lua")
	deploy := func(source string) {
		nodetest.NoError(t, os.WriteFile(path, []byte(source), 0o600))
		w.Syncsh("deploy", path)
	}
	deploy(`local Box = object("box")
function Box:init() self.old = {a = 1} end`)
	w.once(0, "1 written", "box.old")
	deploy(`local Box = object("box", {version = 2, schema = "State"})
---@class State
---@field new table<string, integer>

function Box:init() self.new = {} end
function Box:migrate() self.new, self.old = copy(self.old), nil end`)
	w.once(1, "the schema does not have it", "box.old")
	w.pg.expect("select count(*) from box.old", "1")
}
