package replicate

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
	"github.com/syncsh/syncsh/scripts"
)

// calendarZones have had the same rules in every release of the time zone database since 2023.
var calendarZones = []string{
	"UTC", "Europe/Berlin", "Europe/London", "Europe/Moscow", "America/New_York", "America/Sao_Paulo", "America/St_Johns",
	"Asia/Kolkata", "Asia/Kathmandu", "Australia/Sydney", "Australia/Lord_Howe", "Pacific/Auckland", "Pacific/Kiritimati",
}

// cron.add agrees with PostgreSQL's timestamptz + interval. Each seed has 1,000 cases. They begin between 04:00 and 23:00,
// because the two differ by design in the hours in which clocks change.
func TestCronAddAgreesWithPostgreSQL(t *testing.T) {
	p, add := startPostgres(t), newCronAdd(t)
	for seed := range effort.EachSeed[uint64](t, 1, 4, 100) {
		random := rand.New(rand.NewPCG(seed, 0))
		zone := calendarZones[(seed+1)%uint64(len(calendarZones))]
		rows := make([]string, 1000)
		for i := range rows {
			day := []int{1 + random.IntN(28), 29, 30, 31}[random.IntN(4)]
			start := fmt.Sprintf("make_date(%d, %d, 1) + %d + interval '%d s'", 2019+random.IntN(30), 1+random.IntN(12), day-1, 4*3600+random.IntN(19*3600))
			rows[i] = fmt.Sprintf("((%s)::timestamptz, %d, %d, %d)", start, random.IntN(7)-3, random.IntN(61)-30, random.IntN(2)*(random.IntN(801)-400))
		}
		results := p.must("set timezone = '" + zone + `'; select extract(epoch from t)::bigint, y, m, d, extract(epoch from t + make_interval(y, m, 0, d))::bigint
			from (values ` + strings.Join(rows, ", ") + ") v (t, y, m, d)")
		lines := strings.Split(results, "\n")
		if len(lines) != len(rows) {
			t.Fatalf("PostgreSQL has answered %d of %d cases", len(lines), len(rows))
		}
		for _, line := range lines {
			var start, years, months, days, want int64
			_, err := fmt.Sscanf(line, "%d|%d|%d|%d|%d", &start, &years, &months, &days, &want)
			nodetest.NoError(t, err)
			if got := add(start, map[string]any{"years": years, "months": months, "days": days}, zone); got != want {
				t.Fatalf("%d in %s plus %d years, %d months and %d days: got %v, want %d", start, zone, years, months, days, got, want)
			}
		}
	}
}

// newCronAdd returns a function that calls cron.add in a state machine.
func newCronAdd(t *testing.T) func(args ...any) any {
	module, _ := scripts.Module(scripts.Cron)
	deploy := command.AppendDeploy(nil, 0, 0, []command.Script{module, {Name: "t.lua", Source: `local cron, T = require "syncsh.cron", object "t"
function T.query:add(...) return cron.add(...) end`}})
	m := luafsm.NewCurrent(luafsm.Options{})
	m.Apply(raft.Entry{Index: 1, Span: 1, Kind: raft.EntryBatch, Data: command.AppendBatch(nil, command.BatchHead{}, deploy)}, &luafsm.Results{})
	version, querier := m.Publish(), luafsm.NewQuerier()
	return func(args ...any) any {
		query, err := client.EncodeQuery("t", "add", args...)
		nodetest.NoError(t, err)
		d := codec.NewDecoder(querier.Query(version, query, nil))
		result, err := command.DecodeResult(&d)
		nodetest.NoError(t, err)
		nodetest.NoError(t, result.Err())
		values, err := client.DecodeValues(result.Values)
		nodetest.NoError(t, err)
		return values[0]
	}
}
