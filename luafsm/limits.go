package luafsm

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// Limits of one call. They are replicated settings: every machine has the same
// ones at the same index, because a script can notice them.
type limits struct {
	version int // of the machine, in force; see quirks.go

	instructions int // VM instructions and charged steps of a call
	deploySteps  int // the same for a deploy: load, init and migrate together
	querySteps   int // the same for a query that can be interrupted: see Querier.Yield
	events       int // events that are kept
	stringBytes  int // longest string
	callBytes    int // bytes of strings and tables that one call makes
	messageBytes int // arguments and results of one call, together
	nesting      int // of arguments, results and JSON
	scriptBytes  int // one script
	sessionTTL   int // seconds of the log clock without a call after which a session ends
	sessions     int // sessions that are open

	autopilot, voters, deadAfter int // see Autopilot

	stateBytes, derivedQuota, defaultQuota int64 // see quota.go
}

// setting describes one entry of limits.
type setting struct {
	name     string
	def      int
	min, max int
	field    func(*limits) *int
	since    quirk // versions that have this quirk lack the setting; 0: none does
}

// settings are the names that Setting commands know, sorted. syncsh settings
// shows them; another name, or a value that is no whole number in the range, is
// a bad_argument. state_bytes is in quota.go. With little memory, defaultOf lowers the
// defaults of call_bytes and message_bytes.
//
//	name                 default      least   most           what
//	autopilot            1            0       1              whether the leader repairs the membership
//	call_bytes           67108864     65536   1073741824     strings and tables that one call makes
//	dead_after           300          1       2592000        seconds after which a voter that is down loses its vote to a learner
//	deploy_instructions  10000000     10000   1000000000     a whole deploy: chunks (1000000 each at most), init (like a call each), migrate
//	events               100000       0       1000000        events kept for subscribers that resume (64 MiB at most)
//	instructions         1000000      1000    1000000000     one call, of a client or of a timer
//	message_bytes        67108864     4096    67108864       arguments and results of one call, together; a frame takes no more
//	nesting              100          4       100            tables within tables in arguments, results and JSON
//	query_instructions   1000000000   1000    2000000000     one query on a node, or instructions if that is more
//	script_bytes         262144       4096    1048576        one script
//	session_ttl          3600         1       2592000        seconds without a call after which a session ends
//	sessions             10000        1       1000000        sessions that are open
//	string_bytes         16777216     1024    268435456      one string
//	voters               0            0       128            how many voters the autopilot aims for; 0: the present number
var settings = []setting{
	{"autopilot", 1, 0, 1, func(l *limits) *int { return &l.autopilot }, quirkFewerSettings},
	{"call_bytes", 64 << 20, 1 << 16, 1 << 30, func(l *limits) *int { return &l.callBytes }, 0},
	{"dead_after", 300, 1, 30 * 24 * 3600, func(l *limits) *int { return &l.deadAfter }, quirkFewerSettings},
	{"deploy_instructions", 10_000_000, 10_000, 1_000_000_000, func(l *limits) *int { return &l.deploySteps }, 0},
	{"events", 100_000, 0, settingEventsMax, func(l *limits) *int { return &l.events }, 0},
	{"instructions", 1_000_000, 1_000, 1_000_000_000, func(l *limits) *int { return &l.instructions }, 0},
	{"message_bytes", 64 << 20, 1 << 12, 64 << 20, func(l *limits) *int { return &l.messageBytes }, 0},
	{"nesting", 100, 4, 100, func(l *limits) *int { return &l.nesting }, 0},
	{"query_instructions", 1_000_000_000, 1_000, 2_000_000_000, func(l *limits) *int { return &l.querySteps }, quirkFewerSettings},
	{"script_bytes", 256 << 10, 1 << 12, 1 << 20, func(l *limits) *int { return &l.scriptBytes }, 0},
	{"session_ttl", 3600, 1, 30 * 24 * 3600, func(l *limits) *int { return &l.sessionTTL }, 0},
	{"sessions", 10_000, 1, 1_000_000, func(l *limits) *int { return &l.sessions }, 0},
	{"string_bytes", 16 << 20, 1 << 10, 256 << 20, func(l *limits) *int { return &l.stringBytes }, 0},
	{"voters", 0, 0, 128, func(l *limits) *int { return &l.voters }, quirkFewerSettings},
}

const settingEventsMax = 1_000_000

// Limits that are constants of the machine version.
const (
	callDepthMax    = 1000      // nested calls of Lua and library functions
	registersMax    = 32 << 10  // values on the stack of one call
	chunkSteps      = 1_000_000 // of a script's chunk; no setting, as it runs again on a restore
	slotBytes       = 64        // charged for an entry created in a table
	tableBytes      = 128       // charged for a table
	argsMax         = 200       // arguments or results of a call
	eventsCallMax   = 1000      // events that one call may emit
	eventBytesMax   = 64 << 10  // values of an event: what is kept is bounded by bytes too
	eventsBytesMax  = 64 << 20  // events that are kept, all together
	eventsDropMax   = 32        // old events that a new one removes at most
	eventSteps      = 200       // charged for an event: what keeping it costs, in instructions
	timerBytesMax   = 1 << 20   // arguments of a timer
	freshSteps      = 12        // charged for a table that comes into the state
	freshPerStep    = 4         // entries of such a table for a step more
	writeSteps      = 16        // charged for a write to the state
	movedPerStep    = 4         // values of a sequence that insert and remove move for a step
	moveSteps       = 4         // charged for an entry that moves between a sequence and its map
	tableSteps      = 4         // charged for a table that is made
	iterSteps       = 2         // charged for a step of an iterator, and a value of JSON or of a copy
	lookupSteps     = 1         // charged for t[k], #t, and t[k] = v outside of the state: their instruction calls a function
	metaSteps       = 2         // charged for a table that __index or __newindex refers to
	concatSteps     = 4         // charged for a value that table.concat puts in
	levelSteps      = 20        // charged for a level of the stack that is looked at
	timerSteps      = 200       // charged for setting, cancelling and firing a timer
	timersMax       = 1_000_000 // replicated timers that may wait
	metaDepthMax    = 16        // __index and __newindex that refer to one another
	nameBytesMax    = 64        // name of an object, method or script
	docBytesMax     = 8192      // documentation of a definition: a description has it with each object
	versionMax      = 1 << 31   // of an object
	scriptsMax      = 1000      // scripts that are deployed
	scriptsBytesMax = 4 << 20   // their sources, all together: a restore compiles all of them
	printBytesMax   = 4096      // of one print
	messageTextMax  = 4096      // bytes of an error's message
	timerSecondsMax = 1e9       // of after
)

func defaultLimits() limits {
	l := limits{version: MachineVersion}
	for _, s := range settings {
		*s.field(&l) = s.def
	}
	return l
}

// settingMax is the most that a setting can be.
func settingMax(name string) int {
	i := slices.IndexFunc(settings, func(s setting) bool { return s.name == name })
	return settings[i].max
}

// readLimits reads the version in force and the settings that differ from their defaults.
func readLimits(store *state.Store) limits {
	l, t := defaultLimits(), store.Section(sectionSettings)
	version, _ := store.Section(sectionMachine).GetString(nil, "version").(lua.LNumber)
	l.version = int(version)
	l.readQuotas(t)
	for _, s := range settings {
		*s.field(&l) = l.defaultOf(s)
		if v, ok := t.GetString(nil, s.name).(lua.LNumber); ok && l.checkSetting(s.name, float64(v)) == nil {
			*s.field(&l) = int(v)
		}
	}
	return l
}

// checkSetting refuses names and values that are no settings.
func (l *limits) checkSetting(name string, v float64) error {
	for _, s := range settings {
		if s.name != name || l.has(s.since) {
			continue
		}
		if v != math.Trunc(v) || v < float64(s.min) || v > float64(s.max) {
			return fmt.Errorf("setting %s: must be an integer from %d to %d", name, s.min, s.max)
		}
		return nil
	}
	return fmt.Errorf("no setting %q", name)
}

// infos describes the settings in force.
func (l *limits) infos() []command.SettingInfo {
	out := make([]command.SettingInfo, 0, len(settings))
	for _, s := range settings {
		if l.has(s.since) {
			continue
		}
		out = append(out, command.SettingInfo{
			Name: s.name, Value: float64(*s.field(l)), Default: float64(l.defaultOf(s)), Least: float64(s.min), Most: float64(s.max),
		})
	}
	if !l.has(quirkFewerSettings) {
		out = append(out, l.quotaInfo())
		slices.SortFunc(out, func(a, b command.SettingInfo) int { return strings.Compare(a.Name, b.Name) })
	}
	return out
}
