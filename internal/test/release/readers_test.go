package release

import (
	"fmt"
	"testing"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/builtin/ledger"
	"github.com/syncsh/syncsh/internal/builtin/queue"
	"github.com/syncsh/syncsh/internal/builtin/stored"
	"github.com/syncsh/syncsh/internal/cli/scan"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
	"github.com/syncsh/syncsh/scripts"
)

// A backedUp is the state in a release's backup, with the scripts of that release: see testdata/before.lua.
type backedUp struct{ *luafsm.Machine }

func (m backedUp) apply(cmd []byte) {
	var results luafsm.Results
	data := command.AppendBatch(nil, command.BatchHead{Clock: m.Clock()}, cmd)
	m.Apply(raft.Entry{Index: m.Index() + 1, Span: 1, Kind: raft.EntryBatch, Data: data}, &results)
	must(command.ParseResult(results.At(0)))
}

func (m backedUp) call(object, method string, args ...any) {
	m.apply(must(client.EncodeCall(object, method, args...)))
}

func (m backedUp) query(q []byte, _ bool) (command.Result, error) {
	v := m.Publish()
	defer v.Release()
	return command.ParseResult(luafsm.NewQuerier().Query(v, q, nil))
}

func (m backedUp) methodsOf(object string) func(string) bool {
	methods, _ := luafsm.NewTracer(m.Machine).Outline().Methods(object)
	return func(name string) bool {
		_, has := methods[name]
		return has
	}
}

func (m backedUp) state(object string) stored.Value {
	return stored.Of(luafsm.NewTracer(m.Machine).Objects(), nil).At(object)
}

// eachScript runs a test on the objects of each release, and on new ones of this build.
func eachScript(t *testing.T, test func(*testing.T, backedUp)) {
	effort.Integration(t)
	eachRelease(t, func(t *testing.T, fixtures string) { test(t, backedUp{restoreBackup(fixtures)}) })
	t.Run("this build", func(t *testing.T) {
		m := backedUp{luafsm.NewCurrent(luafsm.Options{})}
		m.apply(command.AppendDeploy(nil, 0, 0, scripts.All()))
		test(t, m)
	})
}

func TestLedgerReader(t *testing.T) {
	eachScript(t, func(t *testing.T, m backedUp) {
		expect := func(what string, got, want any) {
			t.Helper()
			if got != want {
				t.Errorf("%s: got %v, want %v", what, got, want)
			}
		}
		has := m.methodsOf(ledger.Name)
		m.call(ledger.Name, "open", "payer")
		m.call(ledger.Name, "open", "payee")
		m.call(ledger.Name, "deposit", "payer", 500, "in")
		m.call(ledger.Name, "transfer", "payer", "payee", 20, "over")
		l := m.state(ledger.Name)
		expect("the available money", ledger.Available(l, "payer"), int64(480))
		expect("an unknown key", ledger.Payment(l, "unknown"), ledger.Row{})
		if l.At(ledger.OldPayments).Table != nil {
			expect("an old payment exists", l.At(ledger.OldPayments, "over").Exists(), true)
			expect("its row", ledger.Payment(l, "over"), ledger.Row{})
		} else {
			want := ledger.Entry{Amount: 20, From: "payer", To: "payee", Key: "over", Held: lua.LNil}
			expect("a transfer", ledger.Payment(l, "over").Entry, want)
			m.call(ledger.Name, "reverse", "over")
			expect("it is reversed", ledger.Payment(m.state(ledger.Name), "over").Reversed, true)
		}
		if has("hold") {
			before := ledger.Available(m.state(ledger.Name), "payer")
			m.call(ledger.Name, "hold", "payer", "payee", 30, "promised")
			l = m.state(ledger.Name)
			expect("a hold", ledger.Hold(l, "promised"), ledger.Move{Amount: 30, From: "payer", To: "payee"})
			expect("the money beside it", ledger.Available(l, "payer"), before-30)
			m.call(ledger.Name, "void", "promised")
			ended, undone := ledger.EndedHold(m.state(ledger.Name), "promised")
			expect("its end is recorded", ended, has(ledger.CorrectMethod))
			expect("it is undone", undone, false)
		}
	})
}

// Page queries and a machine's own tables show the same conversion, which a ledger without rows needs.
func TestLedgerReaderSeesAConversion(t *testing.T) {
	eachScript(t, func(t *testing.T, m backedUp) {
		effort.Rotate(t, 6)
		hasRows := m.state(ledger.Name).At(ledger.Payments).Exists()
		if _, converting := ledger.Converting(m.state(ledger.Name)); converting && !hasRows {
			t.Error("a ledger without rows counts as converting")
		}
		if m.Version() < luafsm.MachineVersion {
			m.apply(command.AppendUpgrade(nil, luafsm.MachineVersion))
		}
		m.apply(command.AppendDeploy(nil, 0, 0, scripts.All()))
		left, converting := ledger.Converting(m.state(ledger.Name))
		if !hasRows && (left < 2 || !converting) {
			t.Errorf("after the deploy: got %d, %v, want at least 2 payments to convert", left, converting)
		}
		got := fmt.Sprint(scan.Source{Query: m.query}.Unconverted(ledger.Name))
		if want := fmt.Sprint(left, converting, nil); got != want {
			t.Errorf("page queries give %s, and the tables %s", got, want)
		}
	})
}

// The reader's counts are those of the queue's own method, and its tables have the jobs.
func TestQueueReader(t *testing.T) {
	eachScript(t, func(t *testing.T, m backedUp) {
		for _, name := range queue.Names {
			if has := m.methodsOf(name); !queue.IsCountable(has) || !queue.IsListable(has) {
				t.Errorf("%s is not recognized", name)
			}
			m.call(name, "put", "first")
			m.call(name, "put", "second")
			m.call(name, "reserve", 60)
			sizes := codec.NewReader(must(m.query(command.AppendQuery(nil, name, "qsize", codec.AppendArrayLen(nil, 0)), false)).Values)
			sizes.Len()
			want := [3]int64{sizes.Int(), sizes.Int(), sizes.Int()}
			q := m.state(name)
			c := queue.Count(name, q, m.Clock())
			if got := [3]int64{c.Ready, c.Running, c.Dead}; got != want || c.Ready == 0 || c.Running == 0 {
				t.Errorf("%s has %v ready, reserved and dead jobs, want %v", name, got, want)
			}
			for table, count := range map[string]int64{queue.ReadyTable: c.Ready, queue.ReservedTable: c.Running} {
				jobs := q.At(table).Table.(stored.Local)
				_, job := jobs.From(lua.LNil)()
				if int64(jobs.Size()) != count || job.At(queue.JobID).Int() == 0 || !job.At(queue.JobValue).Exists() {
					t.Errorf("%s.%s has %d entries, want %d jobs with an id and a value", name, table, jobs.Size(), count)
				}
			}
		}
	})
}
