package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
	"github.com/syncsh/syncsh/scripts"
)

// reportCmds returns the testscript commands for checking that syncsh detects and reports faults.
//
// "reports CODE TEXT JSON COMMAND..." runs COMMAND twice, and both runs must exit with CODE. The
// output of the first run must match the regular expression TEXT. The second run adds --json, and
// its output must match the regular expression JSON. If JSON is "=", TEXT is used for both runs.
//
// "history DIR FAULT..." creates a data directory with 41 log entries and the given faults, which
// are described at writeHistory.
func reportCmds() map[string]func(ts *testscript.TestScript, neg bool, args []string) {
	return map[string]func(ts *testscript.TestScript, neg bool, args []string){"reports": cmdReports, "history": writeHistory}
}

func cmdReports(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 4 {
		ts.Fatalf("usage: reports CODE TEXT JSON COMMAND...")
	}
	run := func(pattern string, flags ...string) {
		cmdExits(ts, false, append(append([]string{args[0]}, args[3:]...), flags...))
		if output := ts.ReadFile("stdout") + ts.ReadFile("stderr"); !regexp.MustCompile("(?m)" + pattern).MatchString(output) {
			ts.Fatalf("no match for %#q with flags %v", pattern, flags)
		}
	}
	run(args[1])
	if args[2] == "=" {
		args[2] = args[1]
	}
	run(args[2], "--json")
	if out := ts.ReadFile("stdout"); out != "" && !json.Valid([]byte(out)) {
		ts.Fatalf("standard output is not JSON")
	}
}

// writeHistory creates a data directory at args[0]. Its log deploys the counter object at index 1
// and increments it at each later index, and it has snapshots at indexes 10, 20 and 30. The
// remaining arguments name the faults to inject:
//
//	diverged   from index 15 on, the counter in the snapshots is 100 higher than the log implies
//	repaired   with diverged: a further snapshot, at index 40, has the correct state
//	brief      the log ends at index 5
//	corrupt    the snapshot at index 20 has a flipped bit
//	lost       the newest snapshot, at index 30, has a flipped bit
func writeHistory(ts *testscript.TestScript, _ bool, args []string) {
	path, faults := ts.MkAbs(args[0]), strings.Join(args[1:], " ")
	dir, err := persist.Open(path, persist.Options{SegmentBytes: 64 << 10, History: persist.History{Bytes: 1 << 30}})
	ts.Check(err)
	defer dir.Close()
	ts.Check(dir.SetIdentity(persist.Identity{NodeID: 7, Name: "n1", Cluster: strings.Repeat("ab", 16)}))
	_, err = dir.Load()
	ts.Check(err)
	counter, _ := scripts.Get("counter.lua")
	m, correct := luafsm.New(luafsm.Options{}), luafsm.New(luafsm.Options{})
	entry := func(index raft.Index, cmd []byte) raft.Entry {
		head := command.BatchHead{Clock: 1_700_000_000_000 + int64(index)}
		return raft.Entry{Index: index, Term: 1, Span: 1, Kind: raft.EntryBatch, Data: command.AppendBatch(nil, head, cmd)}
	}
	last := raft.Index(41)
	if strings.Contains(faults, "brief") {
		last = 5
	}
	for index := raft.Index(1); index <= last; index++ {
		e := entry(index, command.AppendCall(nil, 0, 0, "counter", "inc", nil))
		if index == 1 {
			e = entry(index, command.AppendDeploy(nil, 0, 0, []command.Script{counter}))
		}
		ts.Check(dir.Append(raft.Save{HardState: &raft.HardState{Term: 1, Commit: index}, Entries: []raft.Entry{e}}))
		correct.Apply(e, &luafsm.Results{})
		if index == 15 && strings.Contains(faults, "diverged") {
			e = entry(index, command.AppendCall(nil, 0, 0, "counter", "inc", []byte{0x91, 101}))
		}
		m.Apply(e, &luafsm.Results{})
		repair := index == 40 && strings.Contains(faults, "repaired")
		if repair || (index%10 == 0 && index <= 30) {
			ts.Check(dir.Flush())
			w, err := dir.CreateSnapshot(index, 1, raft.Configuration{})
			ts.Check(err)
			if repair {
				ts.Check(correct.Publish().Dump(w))
			} else {
				ts.Check(m.Publish().Dump(w))
			}
			_, err = w.Finish()
			ts.Check(err)
		}
	}
	ts.Check(dir.Flush())
	for fault, index := range map[string]int{"corrupt": 20, "lost": 30} {
		if !strings.Contains(faults, fault) {
			continue
		}
		files, _ := filepath.Glob(filepath.Join(path, "snapshot-*0"+strconv.Itoa(index)+"-*"))
		if len(files) != 1 {
			ts.Fatalf("snapshots at index %d: %v", index, files)
		}
		b, err := os.ReadFile(files[0])
		ts.Check(err)
		b[len(b)/2] ^= 1
		ts.Check(os.WriteFile(files[0], b, 0o600))
	}
}
