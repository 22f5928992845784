package scripts_test

import (
	"archive/zip"
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/zones"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
	"github.com/syncsh/syncsh/scripts"
)

// cronMachine is a state machine with one object, whose queries call the Lua module syncsh.cron.
// The queries run with the default budget.
type cronMachine struct {
	t       *testing.T
	version *luafsm.Version
	querier *luafsm.Querier
}

func newCronMachine(t *testing.T) *cronMachine { return newCronMachineWith(t, zones.BuiltIn()) }

func newCronMachineWith(t *testing.T, rules zones.Rules) *cronMachine {
	module, _ := scripts.Module(scripts.Cron)
	deploy := command.AppendDeploy(nil, 0, 0, []command.Script{rules.Into(module), {Name: "t.lua", Source: `local cron = require "syncsh.cron"
local T = object "t"
function T.query:next(...) return (cron.next(...)) end
function T.query:date(...)
  local d = cron.date(...)
  return ("%04d-%02d-%02d %02d:%02d:%02d %d %d %d"):format(d.year, d.month, d.day, d.hour, d.min, d.sec, d.wday - 1, d.yday, d.offset)
end
function T.query:offset(...) return (cron.offset(...)) end
function T.query:add(...) return (cron.add(...)) end
function T.query:time(...) return (cron.time(...)) end
function T.query:there_and_back(time, zone) return cron.time(cron.date(time, zone), zone) end`}})
	m := luafsm.NewCurrent(luafsm.Options{})
	m.Apply(raft.Entry{Index: 1, Span: 1, Kind: raft.EntryBatch, Data: command.AppendBatch(nil, command.BatchHead{}, deploy)}, &luafsm.Results{})
	return &cronMachine{t, m.Publish(), luafsm.NewQuerier()}
}

// query calls a query method. It returns the method's single result, or the error message if the
// query fails.
func (c *cronMachine) query(method string, args ...any) any {
	query, err := client.EncodeQuery("t", method, args...)
	if err != nil {
		c.t.Fatal(err)
	}
	d := codec.NewDecoder(c.querier.Query(c.version, query, nil))
	res, _ := command.DecodeResult(&d)
	if res.Code != command.CodeOK {
		return res.Message
	}
	values, err := client.DecodeValues(res.Values)
	if err != nil {
		c.t.Fatal(err)
	}
	return values[0]
}

func TestCronNext(t *testing.T) {
	c := newCronMachine(t)
	for _, step := range []struct {
		name, spec, zone, from string
		want                   []string // the next times that match the cron expression, in order
	}{
		{"strictly after", "0 9 * * *", "UTC", "2027-01-15T09:00:00Z", []string{"2027-01-16T09:00:00Z"}},
		{"follows summer time", "0 9 * * *", "Europe/Berlin", "2027-03-27T00:00:00Z", []string{"2027-03-27T09:00:00+01:00", "2027-03-28T09:00:00+02:00"}},
		{"a skipped time runs when the gap ends", "30 2 * * *", "Europe/Berlin", "2027-03-27T12:00:00Z", []string{"2027-03-28T03:00:00+02:00", "2027-03-29T02:30:00+02:00"}},
		{"several skipped times run once", "10,40 2,3 * * *", "Europe/Berlin", "2027-03-28T01:30:00+01:00", []string{"2027-03-28T03:00:00+02:00", "2027-03-28T03:10:00+02:00"}},
		{"a wildcard makes up for no skipped time", "17 * * * *", "Europe/Berlin", "2027-03-28T01:17:00+01:00", []string{"2027-03-28T03:17:00+02:00", "2027-03-28T04:17:00+02:00"}},
		{"nor does one in the minutes", "*/40 2 * * *", "Europe/Berlin", "2027-03-27T12:00:00Z", []string{"2027-03-29T02:00:00+02:00"}},
		{"a wildcard may match the end of the gap", "*/30 * * * *", "Europe/Berlin", "2027-03-28T01:30:00+01:00", []string{"2027-03-28T03:00:00+02:00", "2027-03-28T03:30:00+02:00"}},
		{"half an hour is skipped", "17 * * * *", "Australia/Lord_Howe", "2027-10-03T01:17:00+10:30", []string{"2027-10-03T03:17:00+11:00"}},
		{"a wildcard passes over a skipped day", "* * 30 * *", "Pacific/Apia", "2011-12-29T13:00:00-10:00", []string{"2012-01-30T00:00:00+14:00"}},
		{"a repeated time runs once", "30 2 * * *", "Europe/Berlin", "2027-10-30T12:00:00Z", []string{"2027-10-31T02:30:00+02:00", "2027-11-01T02:30:00+01:00"}},
		{"even if asked in the repeated hour", "0-59 2,3 * * *", "Europe/Berlin", "2027-10-31T02:00:00+01:00", []string{"2027-10-31T03:00:00+01:00"}},
		{"a wildcard runs through the repeated hour", "30 * * * *", "Europe/Berlin", "2027-10-31T02:30:00+02:00", []string{"2027-10-31T02:30:00+01:00", "2027-10-31T03:30:00+01:00"}},
		{"so does one in the minutes", "*/40 2 * * *", "Europe/Berlin", "2027-10-31T02:40:00+02:00", []string{"2027-10-31T02:00:00+01:00", "2027-10-31T02:40:00+01:00", "2027-11-01T02:00:00+01:00"}},
		{"half an hour is repeated", "*/20 * * * *", "Australia/Lord_Howe", "2027-04-04T01:40:00+11:00", []string{"2027-04-04T01:40:00+10:30", "2027-04-04T02:00:00+10:30"}},
		{"the last hour of a day is repeated", "0 * * * SAT", "America/Santiago", "2025-04-05T23:00:00-03:00", []string{"2025-04-05T23:00:00-04:00", "2025-04-12T00:00:00-04:00"}},
		{"a prefix overrides the zone", "TZ=Asia/Tokyo @daily", "Europe/Berlin", "2027-01-15T00:00:00Z", []string{"2027-01-16T00:00:00+09:00"}},
		{"a step may span its field", "*/60 */24 ? * *", "UTC", "2027-01-15T00:00:00Z", []string{"2027-01-16T00:00:00Z"}},
		{"Vancouver's clocks no longer go back", "0 9 * * *", "America/Vancouver", "2027-01-15T00:00:00Z", []string{"2027-01-15T16:00:00Z"}},
		{"a whole day was skipped", "0 12 * * *", "Pacific/Apia", "2011-12-29T13:00:00-10:00", []string{"2011-12-31T00:00:00+14:00", "2011-12-31T12:00:00+14:00"}},
		{"the weekday is local", "0 1 * * 7", "Pacific/Kiritimati", "2027-01-15T00:00:00Z", []string{"2027-01-17T01:00:00+14:00"}},
		{"either day is enough", "0 0 20 * 1", "Asia/Kathmandu", "2027-01-15T00:00:00Z", []string{"2027-01-18T00:00:00+05:45", "2027-01-20T00:00:00+05:45"}},
		{"L is the last day", "0 9 L * *", "Europe/Berlin", "2028-01-31T09:00:00+01:00", []string{"2028-02-29T09:00:00+01:00", "2028-03-31T09:00:00+02:00", "2028-04-30T09:00:00+02:00"}},
		{"L may be in a list", "0 0 15,l DEC *", "UTC", "2027-01-15T00:00:00Z", []string{"2027-12-15T00:00:00Z", "2027-12-31T00:00:00Z"}},
		{"L or a weekday is enough", "0 0 L * MON", "UTC", "2027-01-26T00:00:00Z", []string{"2027-01-31T00:00:00Z", "2027-02-01T00:00:00Z"}},
		{"the longest search for L fits in a call", "0 0 L 2 */7", "Asia/Gaza", "2027-03-01T00:00:00Z", []string{"2032-02-29T00:00:00+02:00"}},
		{"the longest search fits in a call", "0 0 29 2 *", "Asia/Gaza", "2096-03-01T00:00:00Z", []string{"2104-02-29T00:00:00+02:00"}},
	} {
		at := parseUnixTime(t, step.from)
		for _, want := range step.want {
			if got := c.query("next", step.spec, at, step.zone); got != parseUnixTime(t, want) {
				t.Errorf("%s: got %v, want %s (%d)", step.name, got, want, parseUnixTime(t, want))
			}
			at = parseUnixTime(t, want)
		}
	}
	for want, args := range map[string][]any{
		"t.lua:3: cron.next: unknown time zone 'Europe/Berln'": {"0 9 * * *", 2e9, "Europe/Berln"},
		"unknown time zone 'Eire,Europe/Dublin'":               {"0 9 * * *", 2e9, "Eire,Europe/Dublin"},
		"unknown time zone ''":                                 {"0 9 * * *", 2e9, ""},
		"zone must be a string":                                {"0 9 * * *", 2e9, 1},
		"time must be a number":                                {"0 9 * * *", "Europe/Berlin"},
		"time must be a number of seconds":                     {"0 9 * * *", 2e12}, // 2e12 is a time in milliseconds
		"known only from 2010":                                 {"0 9 * * *", 0, "Europe/Berlin"},
		"bad hour '24'":                                        {"0 24 * * *", 2e9},
		"bad day of week 'FRI-MON'":                            {"0 9 * * FRI-MON", 2e9},
		"bad day of week 'L'":                                  {"0 9 * * L", 2e9},
		"bad day of month 'L-1'":                               {"0 9 L-1 * *", 2e9},
		"bad day of month 'L/2'":                               {"0 9 L/2 * *", 2e9},
		"bad month 'ju'":                                       {"0 9 * ju *", 2e9},
		"unknown macro '@reboot'":                              {"@reboot", 2e9},
		"unknown time zone 'Mars'":                             {"CRON_TZ=Mars 0 9 * * *", 2e9},
		"have five fields":                                     {"0 0 9 * * *", 2e9},
		"is never due":                                         {"0 0 30 2 *", 2e9},
	} {
		if got := fmt.Sprint(c.query("next", args...)); !strings.Contains(got, want) {
			t.Errorf("%v: got %s, want %s", args, got, want)
		}
	}
}

// A method can convert hundreds of times, in any zone, within and after the zone's recorded changes.
func TestCronDateIsCheap(t *testing.T) {
	const stepsMax = 1500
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
function T.replicated:date(time, zone) cron.date(time, zone) end`}}))
	for _, line := range regexp.MustCompile(`(?m)([^,]+),\|`).FindAllStringSubmatch(zones.BuiltIn().Source, -1) {
		for _, at := range []float64{1.3e9, 1.8e9, 1.815e9, 4e9} {
			args, err := client.EncodeArgs(at, line[1])
			if err != nil {
				t.Fatal(err)
			}
			steps := charge(command.AppendCall(nil, 0, 0, "t", "date", args))
			if steps < 100 || steps >= stepsMax {
				t.Fatalf("%s at %.0f: %d instructions, want 100 to %d", line[1], at, steps, stepsMax)
			}
		}
	}
}

func parseUnixTime(t *testing.T, text string) int64 {
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		t.Fatal(err)
	}
	return at.Unix()
}

// With the rules that package zones generates, the cron module computes the same local time as Go's
// time package. The test checks just before and after each change of UTC offset up to 2040, and in
// one much later year. Go's own files list only the changes that no rule implies; most hosts' list all.
func TestCronZonesAgreeWithGo(t *testing.T) {
	t.Run("Go", func(t *testing.T) { compareZones(t, zonesOfGo(t)) })
	t.Run("host", func(t *testing.T) {
		effort.Integration(t)
		dir := os.DirFS(cmp.Or(os.Getenv("ZONEINFO"), zones.HostDir))
		if _, err := fs.Stat(dir, "tzdata.zi"); err != nil {
			t.Skip("this host has no tzdata")
		}
		compareZones(t, dir)
	})
}

// zonesOfGo returns the toolchain's time zone database.
func zonesOfGo(t *testing.T) fs.FS {
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		t.Fatal(err)
	}
	archive, err := zip.OpenReader(filepath.Join(strings.TrimSpace(string(root)), "lib", "time", "zoneinfo.zip"))
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	dir := fstest.MapFS{"+VERSION": {Data: []byte("2000a")}} // any release will do
	for _, file := range archive.File {
		data, err := fs.ReadFile(archive, file.Name)
		if err != nil {
			t.Fatal(err)
		}
		dir[file.Name] = &fstest.MapFile{Data: data}
	}
	return dir
}

func compareZones(t *testing.T, dir fs.FS) {
	rules, err := zones.Read(dir)
	if err != nil {
		t.Fatal(err)
	}
	c, compared := newCronMachineWith(t, rules), 0
	names, _ := fs.Glob(dir, "[A-Z]*/*") // the patterns are valid
	deeper, _ := fs.Glob(dir, "America/*/*")
	for i, name := range append(names, deeper...) {
		data, err := fs.ReadFile(dir, name)
		if err != nil || (effort.Quick() && i%10 != 0) { // it may be a directory
			continue
		}
		zone, err := time.LoadLocationFromTZData(name, data)
		if err != nil {
			t.Fatal(err)
		}
		for _, years := range [][2]int{{2010, 2040}, {2100, 2101}} {
			for at := time.Date(years[0], 1, 2, 0, 0, 0, 0, zone); !at.IsZero() && at.Year() < years[1]; at = nextOffsetChange(at) {
				for _, side := range []time.Time{at.Add(-time.Second), at} {
					_, offset := side.Zone()
					want := fmt.Sprintf("%s %d %d %d", side.Format(time.DateTime), side.Weekday(), side.YearDay(), offset)
					if got := c.query("date", side.Unix(), name); got != want {
						t.Fatalf("%s at %d: got %v, want %s", name, side.Unix(), got, want)
					}
					compared++
				}
			}
		}
	}
	if got := c.query("offset", 2e9, "America/St_Johns"); got != int64(-9000) || compared < 1000 {
		t.Errorf("the offset is %v after %d comparisons", got, compared)
	}
}

// nextOffsetChange returns the next time at which the UTC offset changes in the given time's zone.
// It returns the zero time if the offset never changes again. The search covers only a year or two;
// if that period has no change, the result is the time at which the search stopped.
func nextOffsetChange(from time.Time) time.Time {
	_, offset := from.Zone()
	for next := from; ; {
		_, end := next.ZoneBounds()
		if end.IsZero() {
			return end
		}
		// ZoneBounds can report the end of a leap year a day early, which would stall this loop.
		if !end.After(next) {
			end = next.Add(24 * time.Hour)
		}
		if _, changed := end.Zone(); changed != offset || end.Year() > from.Year()+1 {
			return end
		}
		next = end
	}
}
