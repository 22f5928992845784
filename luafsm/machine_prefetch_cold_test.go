package luafsm

import (
	"fmt"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm/state"
)

// announcedScratch counts the reads of pages, and those that would wait for the disk: the page was neither
// announced, nor read or written lately.
type announcedScratch struct {
	state.MemoryScratch
	announced          map[int64]bool
	reads, unannounced int
}

func (s *announcedScratch) ReadAhead(from, _ int64) { s.announced[from/pageSpacing] = true }

// pageSpacing separates the addresses, so that each page is announced by itself.
const pageSpacing = 1 << 20

func (s *announcedScratch) Write(b []byte) (int64, bool) {
	page, ok := s.MemoryScratch.Write(b)
	s.announced[page] = true
	return page * pageSpacing, ok
}

func (s *announcedScratch) Read(b []byte, at int64) {
	page := at / pageSpacing
	s.reads++
	if !s.announced[page] {
		s.unannounced++
		s.announced[page] = true
	}
	s.MemoryScratch.Read(b, page)
}

func (s *announcedScratch) Free(at int64, n int) { s.MemoryScratch.Free(at/pageSpacing, n) }

const coldRows = 4000

const coldTablesScript = `local T = object "t"
function T:init() self.named, self.numbered, self.texts = {}, {}, {} end
function T.replicated:add(from)
  for i = from + 1, from + 500 do
    self.named["row:" .. i .. "!"] = {n = i, text = ("x"):rep(200)}
    self.numbered[i] = {n = i, text = ("x"):rep(200)}
    self.texts[i] = ("x"):rep(300)
  end
end
function T.replicated:get(k) return self.named[k].n end
function T.replicated:bump(by, i) local row = self.named["row:" .. i .. "!"] row.n = row.n + by return row.n end
function T.replicated:move(from, to) local a, b = self.numbered[from], self.numbered[to] a.n, b.n = b.n, a.n return a.n end
function T.replicated:put(i, text) self.texts[i] = text end
function T.replicated:replace(k) self.named[k] = {n = 0} end
function T.replicated:drop(k, fail) local row = self.named[k] self.named = {} assert(not fail) end`

func coldTablesRig(t *testing.T) (*rig, *announcedScratch) {
	const room = 256 << 10
	scratch := &announcedScratch{announced: map[int64]bool{}}
	r := &rig{t: t, m: NewCurrent(Options{Room: room, Spill: state.NewSpill(scratch, 1)}), clock: 1_000_000}
	r.mustDeploy("t.lua", coldTablesScript)
	for from := 0; from < coldRows; from += 500 {
		r.expect("adding rows", show(r.call("t", "add", from)), "")
	}
	for r.m.PackAhead() {
	}
	return r, scratch
}

// The calls of a batch find their pages announced, if their keys follow from their arguments. Only the samples wait.
// The spiller announces its pages too, when it rewrites those that earlier batches have changed.
func TestBatchAnnouncesItsPages(t *testing.T) {
	r, scratch := coldTablesRig(t)
	call := func(method string, with ...any) []byte {
		return command.AppendCall(nil, 0, 0, "t", method, args(with...))
	}
	name := func(row int) string { return fmt.Sprintf("row:%d!", row) }
	for _, c := range []struct {
		name    string
		command func(i, row int) []byte
	}{
		{"a key", func(_, row int) []byte { return call("get", name(row)) }},
		{"a part of a key", func(_, row int) []byte { return call("bump", 1, row) }},
		{"two numbers", func(_, row int) []byte { return call("move", row, coldRows+1-row) }},
		{"a write to a number", func(_, row int) []byte { return call("put", row, "short") }},
		{"a write to a key", func(_, row int) []byte { return call("replace", name(row+1)) }},
		{"two methods", func(i, row int) []byte { return [][]byte{call("get", name(row+2)), call("put", row+2, "short")}[i%2] }},
	} {
		var cmds [][]byte
		for i := range 30 {
			cmds = append(cmds, c.command(i, 100+i*1009%(coldRows-200)))
		}
		clear(scratch.announced)
		scratch.reads, scratch.unannounced = 0, 0
		for _, res := range r.apply(cmds...) {
			if res.Code != command.CodeOK {
				t.Fatalf("%s: %s", c.name, show(res))
			}
		}
		if scratch.reads < 20 || scratch.unannounced > scratch.reads/5 {
			t.Errorf("%s: %d of %d reads were not announced", c.name, scratch.unannounced, scratch.reads)
		}
	}
}

// The commands ahead are not yet validated, and a sample's table may be gone. Each command must give the same result
// in a batch as it does alone.
func TestAnnouncingChangesNoResult(t *testing.T) {
	var cmds [][]byte
	for i, key := range []any{"row:1!", "", "row:2!", 7, -1, 0.5, 1e300, true, nil, "row:3!"} {
		for _, method := range []string{"get", "put", "drop"} {
			cmd := command.AppendCall(nil, 0, 0, "t", method, args(key, true))
			cmds = append(cmds, cmd, cmd[:len(cmd)-1-i%8])
		}
	}
	cmds = append(cmds, command.AppendCall(nil, 0, 0, "t", "drop", args("row:4!")), command.AppendCall(nil, 0, 0, "t", "drop", args("row:5!")))
	batched, _ := coldTablesRig(t)
	single, _ := coldTablesRig(t)
	for i, got := range batched.apply(cmds...) {
		if want := single.apply(cmds[i])[0]; show(got) != show(want) {
			t.Errorf("command %d: %s in a batch, %s alone", i, show(got), show(want))
		}
	}
}
