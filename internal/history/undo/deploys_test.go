package undo

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/history"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// A writtenLog is a data directory that a test fills with commands. Unlike a node's, it can have an old machine version.
type writtenLog struct {
	t    *testing.T
	fs   persist.FS
	dir  *persist.Dir
	last raft.Index
}

func newWrittenLog(t *testing.T, version int) *writtenLog {
	l := &writtenLog{t: t, fs: persist.NewMemFS()}
	var err error
	l.dir, err = persist.Open("n1", persist.Options{FS: l.fs, History: persist.History{Bytes: 1 << 30}})
	l.must(err)
	t.Cleanup(func() { l.dir.Close() })
	l.must(l.dir.SetIdentity(persist.Identity{NodeID: 7, Name: "n1", Cluster: strings.Repeat("ab", 16)}))
	_, err = l.dir.Load()
	l.must(err)
	l.add(command.AppendUpgrade(nil, version))
	return l
}

func (l *writtenLog) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l *writtenLog) add(cmd []byte) uint64 {
	l.last++
	data := command.AppendBatch(nil, command.BatchHead{Clock: int64(l.last)}, cmd)
	entry := raft.Entry{Index: l.last, Term: 1, Span: 1, Kind: raft.EntryBatch, Data: data}
	l.must(l.dir.Append(raft.Save{HardState: &raft.HardState{Term: 1, Commit: l.last}, Entries: []raft.Entry{entry}}))
	l.must(l.dir.Flush())
	return uint64(l.last)
}

func (l *writtenLog) upgrade() { l.add(command.AppendUpgrade(nil, luafsm.MachineVersion)) }

// bankScripts returns a script that charges a fee, and declines payments above 50 after it has made them.
func bankScripts(fee int, onFailure string) []command.Script {
	return []command.Script{{Name: "bank.lua", Source: fmt.Sprintf(`local Bank = object "bank"
function Bank:init() self.cash = 1000 end
local function pay(self, n) self.cash = self.cash - n - %d assert(n <= 50) end
function Bank.replicated:spend(n) if not pcall(pay, self, n) then %s end end`, fee, onFailure)}}
}

func (l *writtenLog) deployBank(fee int, onFailure string) uint64 {
	return l.add(command.AppendDeploy(nil, 0, 0, bankScripts(fee, onFailure)))
}

// spend makes a payment of 10, and one that is declined.
func (l *writtenLog) spend() {
	for _, n := range []int{10, 600} {
		cmd, err := client.EncodeCall("bank", "spend", n)
		l.must(err)
		l.add(cmd)
	}
}

// repairedCash returns what the bank has after an undo of a deploy.
func (l *writtenLog) repairedCash(bad, fix uint64) (lua.LValue, error) {
	ctx := l.t.Context()
	logs, err := history.Open("n1", l.fs)
	l.must(err)
	mistake, err := Find(ctx, logs, Request{Indexes: []uint64{bad}, Fixes: []command.Fix{{By: fix}}})
	l.must(err)
	actual, err := logs.Before(ctx, bad)
	l.must(err)
	repaired, err := logs.Copy(actual)
	l.must(err)
	r := NewReplay(actual, repaired, mistake, func(int64) error { return nil })
	if err := logs.Follow(r.Index()).Read(ctx, uint64(l.last), r.Apply); err != nil {
		return nil, err
	}
	_, err = r.Plan(0)
	return valueAt(r.repaired, field("bank", "cash")), err
}

// The corrected script runs under the rules that its own deploy got, whatever the bad one had.
func TestFixFollowsItsOwnRules(t *testing.T) {
	const revert = "self.cash = self.cash + n + 1"
	for name, write := range map[string]func(l *writtenLog) (bad, fix uint64){
		"a fix after the upgrade has savepoints": func(l *writtenLog) (bad, fix uint64) {
			bad = l.deployBank(5, revert)
			l.spend()
			l.upgrade()
			return bad, l.deployBank(1, "")
		},
		"a rollback has none": func(l *writtenLog) (bad, fix uint64) {
			l.upgrade()
			bad = l.deployBank(5, "")
			l.spend()
			return bad, l.add(command.AppendRollback(nil, nil, bankScripts(1, revert)))
		},
		"the mistake may have only renewed the rules": func(l *writtenLog) (bad, fix uint64) {
			l.upgrade()
			bad = l.deployBank(1, revert)
			l.spend()
			return bad, l.deployBank(1, "")
		},
		"so may the fix": func(l *writtenLog) (bad, fix uint64) {
			bad = l.deployBank(1, "")
			l.spend()
			l.upgrade()
			return bad, l.deployBank(1, "")
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := newWrittenLog(t, 14)
			l.deployBank(1, revert)
			if cash, err := l.repairedCash(write(l)); err != nil || cash != lua.LNumber(989) {
				t.Errorf("the repair gives %v and %v, expected 989", cash, err)
			}
		})
	}
}

// A call that the strict fix would have refused blocks the undo. The oldest machines can't run the fix's rules at all.
func TestFixWithOtherRulesIsRefused(t *testing.T) {
	for _, version := range []int{14, 4} {
		l := newWrittenLog(t, version)
		bad := l.deployBank(5, "")
		cmd, err := client.EncodeCall("bank", "spend", 10, "surplus")
		l.must(err)
		l.add(cmd)
		l.upgrade()
		_, err = l.repairedCash(bad, l.deployBank(1, ""))
		_, blocked := errors.AsType[*BlockedError](err)
		if tooOld := strings.Contains(fmt.Sprint(err), "too old"); blocked != (version == 14) || tooOld != (version == 4) {
			t.Errorf("machine version %d: the undo returns %v", version, err)
		}
	}
}
