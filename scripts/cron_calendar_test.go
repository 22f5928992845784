package scripts_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
	"github.com/syncsh/syncsh/scripts"
)

type fields = map[string]any

func TestCronAdd(t *testing.T) {
	c := newCronMachine(t)
	for _, step := range []struct {
		name, zone, from string
		span             fields
		want             string
	}{
		{"a missing day becomes the last", "Europe/Berlin", "2027-01-31T00:30:00+01:00", fields{"months": 1}, "2027-02-28T00:30:00+01:00"},
		{"the local time stays", "Europe/Berlin", "2027-01-31T00:30:00+01:00", fields{"months": 2}, "2027-03-31T00:30:00+02:00"},
		{"years and months are one step", "UTC", "2028-02-29T12:00:00Z", fields{"years": 1, "months": 1}, "2029-03-29T12:00:00Z"},
		{"days follow months", "UTC", "2027-01-31T12:00:00Z", fields{"months": 1, "days": 1}, "2027-03-01T12:00:00Z"},
		{"backwards", "Australia/Sydney", "2027-05-31T09:00:00+10:00", fields{"months": -6}, "2026-11-30T09:00:00+11:00"},
		{"a skipped time is the end of the gap", "Europe/Berlin", "2027-03-27T02:30:00+01:00", fields{"days": 1}, "2027-03-28T03:00:00+02:00"},
		{"a repeated time is the first", "Europe/Berlin", "2027-11-01T02:30:00+01:00", fields{"days": -1}, "2027-10-31T02:30:00+02:00"},
		{"no span changes nothing", "Europe/Berlin", "2027-10-31T02:30:00+01:00", fields{"days": 0}, "2027-10-31T02:30:00+01:00"},
		{"UTC is known before 2010", "UTC", "1969-03-31T23:00:00Z", fields{"months": -1}, "1969-02-28T23:00:00Z"},
	} {
		if got := c.query("add", parseUnixTime(t, step.from), step.span, step.zone); got != parseUnixTime(t, step.want) {
			t.Errorf("%s: got %v, want %s (%d)", step.name, got, step.want, parseUnixTime(t, step.want))
		}
	}
	if got := c.query("add", 1800000000.25, fields{"days": 1}, "Asia/Tokyo"); got != 1800086400.25 {
		t.Errorf("a time with a fraction became %v", got)
	}
	expectRefusals(t, c, "add", map[string][]any{
		"cron.add: unknown field 'month'; expected years, months, days": {2e9, fields{"month": 1}},
		"field 'days' must be an integer":                               {2e9, fields{"days": 0.5}},
		"field 'months' must be an integer":                             {2e9, fields{"months": "1"}},
		"span must be a table":                                          {2e9, 30},
		"time must be a number of seconds":                              {2e12, fields{"days": 1}},
		"beyond the year 9999":                                          {2e9, fields{"years": 1e9}, "Europe/Berlin"},
		"known only from 2010":                                          {2e9, fields{"years": -30}, "Europe/Berlin"},
		"unknown time zone 'Mars'":                                      {2e9, fields{"days": 0}, "Mars"},
	})
}

func TestCronTime(t *testing.T) {
	c := newCronMachine(t)
	for want, date := range map[string]fields{
		"2027-07-01T00:00:00+02:00": {"year": 2027, "month": 7, "day": 1},
		"2028-02-29T23:59:59+01:00": {"year": 2027, "month": 15, "day": 1, "sec": -1},
		"2026-11-30T09:05:00+01:00": {"year": 2027, "month": 0, "day": 0, "hour": 9, "min": 5},
		"2027-03-28T03:00:00+02:00": {"year": 2027, "month": 3, "day": 28, "hour": 2, "min": 30},
		"2027-10-31T02:30:00+02:00": {"year": 2027, "month": 10, "day": 31, "hour": 2, "min": 30, "offset": 3600},
	} {
		if got := c.query("time", date, "Europe/Berlin"); got != parseUnixTime(t, want) {
			t.Errorf("%v: got %v, want %s (%d)", date, got, want, parseUnixTime(t, want))
		}
	}
	if got := c.query("there_and_back", 1815000000, "America/St_Johns"); got != int64(1815000000) {
		t.Errorf("the time of the date of 1815000000 is %v", got)
	}
	expectRefusals(t, c, "time", map[string][]any{
		"cron.time: unknown field 'minute'": {fields{"year": 2027, "month": 1, "day": 1, "minute": 5}},
		"date needs year, month and day":    {fields{"year": 2027, "month": 1}},
		"date must be a table":              {"2027-01-01"},
		"known only from 2010":              {fields{"year": 27, "month": 1, "day": 1}, "Europe/Berlin"},
		"zone must be a string":             {fields{"year": 2027, "month": 1, "day": 1}, 1},
	})
}

func expectRefusals(t *testing.T, c *cronMachine, method string, refusals map[string][]any) {
	t.Helper()
	for want, args := range refusals {
		if got := fmt.Sprint(c.query(method, args...)); !strings.Contains(got, want) {
			t.Errorf("%s%v: got %s, want %s", method, args, got, want)
		}
	}
}

// A call that fitted its budget with release 0.19's module still fits. The limits are at most that module's charges.
// A match that is hours or months away costs little more than a near one.
func TestCronNextIsNoDearer(t *testing.T) {
	module, _ := scripts.Module(scripts.Cron)
	m, index := luafsm.NewCurrent(luafsm.Options{}), raft.Index(0)
	charge := func(c []byte) uint64 {
		before := m.Charged().Steps
		index++
		m.Apply(raft.Entry{Index: index, Span: 1, Kind: raft.EntryBatch, Data: command.AppendBatch(nil, command.BatchHead{}, c)}, &luafsm.Results{})
		return m.Charged().Steps - before
	}
	charge(command.AppendDeploy(nil, 0, 0, []command.Script{module, {Name: "t.lua", Source: `local cron = require "syncsh.cron"
local T = object "t"
function T.replicated:next(spec, zone) cron.next(spec, 1.8e9, zone) end`}}))
	for _, test := range []struct {
		spec, zone string
		stepsMax   uint64
	}{
		{"* * * * *", "UTC", 2025},
		{"0 9 * * MON-FRI", "Europe/Berlin", 4500},
		{"0,10,20,30,40,50 8 15 * *", "UTC", 2867},
		{"55 23 * * *", "UTC", 2500},
		{"0 0 14 * *", "UTC", 3800},
		{"0 0 20 * 1", "Asia/Tokyo", 2429},
		{"0 0 29 2 *", "America/New_York", 26000},
	} {
		args, err := client.EncodeArgs(test.spec, test.zone)
		if err != nil {
			t.Fatal(err)
		}
		if steps := charge(command.AppendCall(nil, 0, 0, "t", "next", args)); steps < test.stepsMax/2 || steps > test.stepsMax {
			t.Errorf("%s in %s: %d instructions, want %d or somewhat fewer", test.spec, test.zone, steps, test.stepsMax)
		}
	}
}
