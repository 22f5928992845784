package model

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/luafsm/state"
	"github.com/syncsh/syncsh/raft"
)

// A run is one random test case: a Raft log, and the state machine's response to each command in
// it.
type run struct {
	seed    uint64
	entries []entry
	steps   []step   // one step per command, by log index; steps[0] is the empty state
	backups []backup // by the id of their load, minus 1
	// upgradeIndex is the log index at which the run upgrades to the state machine version under
	// test, or 0 if the run starts with that version. Before that index, the checks ignore known
	// bugs of earlier versions.
	upgradeIndex raft.Index
}

// An entry is a Raft log entry, together with its commands and a summary of the state machine after
// the entry was applied.
type entry struct {
	raft.Entry
	head     command.BatchHead
	commands [][]byte
	after    summary
}

// A step records one command of a test run, the command's result, and the state after it.
type step struct {
	action  string
	command command.Command
	result  command.Result
	clock   int64
	events  []luafsm.Event
	objects map[string]command.Result // the result of reading each object

	runningMigrations, haltedMigrations, failedTimers int
	evictedSessions                                   uint64
	nextTimer                                         int64 // when the next timer is due, or 0 if there is none
	building                                          bool  // indexes, for a deploy
}

// A summary describes a state machine after it has applied a log entry. Two state machines that
// apply the same log must have equal summaries.
type summary struct {
	digest    luafsm.Digest
	usage     luafsm.Usage
	cost      luafsm.Charges // the cost of applying the entry, in execution steps and bytes
	nextTimer int64
	results   string
}

// generate creates and records the random run for a seed. A third of the runs begin with an earlier
// state machine version and are upgraded partway through. If possible, the upgrade happens
// during a migration.
func generate(seed uint64, version int) *run {
	const entries = 120
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0)), recorder: newRecorder(seed), sent: [][]byte{command.AppendTick(nil)}}
	first, upgradeAt := version, -1
	if seed%3 == 0 && version > 2 {
		first, upgradeAt = version-1, g.IntN(entries/3)
	}
	if seed%6 == 3 && version >= newRules { // its scripts keep the old rules until they are deployed again
		first = newRules - 1
	}
	g.commit(command.AppendUpgrade(nil, first))
	g.commit(command.AppendSetting(nil, 0, 0, "instructions", 30_000), command.AppendSetting(nil, 0, 0, "events", 20), command.AppendOpenChosen(nil, session, 0))
	g.commit(command.AppendSetting(nil, 0, 0, "sessions", sessionsMax), addUser(0), addUser(1))
	g.commit(deploy(firstScripts()...))
	batchMax := pick(g, 2, 4, 8)
	for i := range entries {
		if running, _ := g.m.Migrations(); g.m.Version() < version && ((i >= upgradeAt && running > 0) || i == entries/2) {
			g.commit(command.AppendUpgrade(nil, version))
			g.upgradeIndex = g.m.Index()
		}
		var names []string
		var commands [][]byte
		for range 1 + g.IntN(batchMax) {
			a := g.next()
			names, commands = append(names, a.name), append(commands, a.nextCommand(g))
		}
		g.clock += int64(pick(g, 0, 20, 100, 400))
		g.commit(commands...)
		for j, name := range names {
			g.steps[len(g.steps)-len(names)+j].action = name
		}
		g.skipTo(g.m.IndexFloor())
	}
	return g.run
}

// A recorder applies log entries to a state machine, and records each entry and its effects in a
// run (a test case).
type recorder struct {
	*run
	m     *luafsm.Machine
	clock int64
}

// scriptCache caches compiled scripts. All test runs share it, so that each script is compiled only
// once.
var scriptCache = new(luafsm.Memo)

// The machines that replay a run pack all that they can, and most of them spill it too. The one that records it does neither.
var (
	packing  = luafsm.Options{Memo: scriptCache, Room: luafsm.LeastRoom}
	spilling = luafsm.Options{Memo: scriptCache, Room: luafsm.LeastRoom, Spill: state.NewMemorySpill(new(state.MemoryScratch))}
)

func newMachine() *luafsm.Machine { return luafsm.New(spilling) }

func newRecorder(seed uint64) *recorder {
	r := &recorder{run: &run{seed: seed}, m: luafsm.New(luafsm.Options{Memo: scriptCache}), clock: 1_800_000_000_000}
	r.m.WatchTopic(luafsm.TopicAll)
	r.steps = []step{r.observe()}
	return r
}

func (r *recorder) commit(commands ...[]byte) {
	head := command.BatchHead{Clock: r.clock, Seed: r.seed<<32 + uint64(len(r.entries))}
	e := entry{Entry: nextEntry(r.m, head, commands...), head: head, commands: commands}
	e.after = apply(r.m, e.Entry, func(i int, result []byte) {
		s := r.observe()
		s.command, s.result = must(command.Decode(commands[i])), decodeResult(bytes.Clone(result))
		r.steps = append(r.steps, s)
	})
	for _, c := range r.m.Changes() {
		r.steps[c.Index].events = append(r.steps[c.Index].events, c.Event)
	}
	r.entries = append(r.entries, e)
}

func (r *recorder) observe() step {
	s := step{clock: r.m.Clock(), objects: readObjects(r.m), failedTimers: r.m.FailedTimers(), evictedSessions: r.m.ActiveSessionsEvicted()}
	s.runningMigrations, s.haltedMigrations = r.m.Migrations()
	s.nextTimer, _ = r.m.NextTimer()
	s.building = r.m.Building()
	return s
}

func (r *run) String() string {
	var b strings.Builder
	for i, s := range r.steps[1:] {
		c := s.command
		fmt.Fprintf(&b, "%d %d %s %s %s %v: %s %s", i+1, s.clock%1e6, c.Kind, c.Object, c.Method, decode(c.Args), s.result.Code, s.result.Message)
		if c.Objects != nil {
			fmt.Fprint(&b, c.Objects)
		}
		if s.result.Code == command.CodeOK {
			fmt.Fprint(&b, decode(s.result.Values))
		}
		for _, e := range s.events {
			fmt.Fprintf(&b, "; %s %s %v", e.Object, e.Topic, decode(e.Values))
		}
		fmt.Fprintf(&b, "; %d running, %d halted, %d failed timers\n", s.runningMigrations, s.haltedMigrations, s.failedTimers)
	}
	return b.String()
}

// random returns a random source, derived from the run's seed, for the choices that a check makes.
func (r *run) random() *rand.Rand { return rand.New(rand.NewPCG(r.seed, 1)) }

func nextEntry(m *luafsm.Machine, head command.BatchHead, commands ...[]byte) raft.Entry {
	return raft.Entry{Index: m.Index() + raft.Index(len(commands)), Term: 1, Span: uint32(len(commands)), Kind: raft.EntryBatch,
		Data: command.AppendBatch(nil, head, commands...)}
}

// apply applies a log entry to m, and returns a summary of the outcome. The optional callback
// onResult receives the position and the result of every command in the entry.
func apply(m *luafsm.Machine, e raft.Entry, onResult func(i int, result []byte)) summary {
	var results []byte
	before := m.Charged()
	m.Apply(e, &luafsm.Results{Each: func(i int, result []byte) {
		results = append(results, result...)
		if onResult != nil {
			onResult(i, result)
		}
	}})
	s := summary{digest: m.Digest(), usage: m.Usage(), cost: m.Charged(), results: string(results)}
	s.cost.Steps -= before.Steps
	s.cost.Bytes -= before.Bytes
	s.nextTimer, _ = m.NextTimer()
	return s
}

// execute applies a command in an entry of its own, without advancing the clock.
func execute(m *luafsm.Machine, cmd []byte) command.Result {
	return decodeResult([]byte(apply(m, nextEntry(m, command.BatchHead{Seed: 1}, cmd), nil).results))
}

func dumpOf(m *luafsm.Machine) *bytes.Buffer {
	v := m.Publish()
	defer v.Release()
	var dump bytes.Buffer
	check(v.Dump(&dump))
	return &dump
}

func restored(m *luafsm.Machine) *luafsm.Machine {
	return must(luafsm.Restore(dumpOf(m), []luafsm.Options{packing, spilling}[m.Index()%2]))
}

var querier = luafsm.NewQuerier()

func query(m *luafsm.Machine, q []byte) command.Result {
	v := m.Publish()
	defer v.Release()
	return decodeResult(querier.Query(v, q, nil))
}

// queryOne runs a query whose result is a single value, and decodes that value.
func queryOne[T any](m *luafsm.Machine, q []byte, decode func(*codec.Decoder) (T, error)) T {
	result := query(m, q)
	check(result.Err())
	d := codec.NewDecoder(result.Values)
	must(d.ArrayLen())
	return must(decode(&d))
}

func readObjects(m *luafsm.Machine) map[string]command.Result {
	out := map[string]command.Result{}
	for _, name := range objects {
		r := query(m, command.AppendGet(nil, name, nil))
		out[name] = command.Result{Code: r.Code, Values: r.Values}
	}
	return out
}

func describe(m *luafsm.Machine) command.Description {
	return queryOne(m, command.AppendDescribe(nil), command.DecodeDescription)
}

func versionsOf(m *luafsm.Machine) map[string]int {
	versions := map[string]int{}
	for _, o := range describe(m).Objects {
		versions[o.Name] = int(o.Version)
	}
	return versions
}

func failedTimers(m *luafsm.Machine) (ids []uint64) {
	for _, t := range queryOne(m, command.AppendListTimers(nil), command.DecodeTimerList).Timers {
		if !t.Missing {
			ids = append(ids, t.ID)
		}
	}
	return ids
}

func decodeResult(b []byte) command.Result {
	d := codec.NewDecoder(b)
	return must(command.DecodeResult(&d))
}

// table is a decoded Lua table; its number keys are float64.
type table = map[any]any

// decode decodes a MessagePack value. Empty input decodes to nil.
func decode(b []byte) any {
	if len(b) == 0 {
		return nil
	}
	r := codec.NewReader(b)
	v := readValue(&r)
	check(r.End())
	return v
}

func readValue(r *codec.Reader) any {
	t := table{}
	switch r.Peek() {
	case codec.KindNil:
		r.Raw()
		return nil
	case codec.KindBool:
		return r.Bool()
	case codec.KindInt, codec.KindFloat:
		return r.Number()
	case codec.KindArray:
		for i := range r.Len() {
			t[float64(i+1)] = readValue(r)
		}
	case codec.KindMap:
		for range r.MapLen() {
			k := readValue(r)
			t[k] = readValue(r)
		}
	default:
		return r.String()
	}
	return t
}

// valueAt returns the value at the given path of keys within v, or nil if there is none.
func valueAt(v any, path ...any) any {
	for _, k := range path {
		t, _ := v.(table)
		v = t[k]
	}
	return v
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}
