package play

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/shell/luatext"
	"github.com/syncsh/syncsh/internal/sim/lab"
	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

const (
	// rowsMax is how many of the newest log rows are shown.
	rowsMax = 200
	// rowBytesMax limits the text of a row.
	rowBytesMax = 200
)

// A place identifies a command in the log. It includes the term, because nodes may hold
// different commands at an uncommitted index.
type place struct {
	index raft.Index
	term  raft.Term
}

// disk tracks the log that a node has persisted.
type disk struct {
	terms    map[raft.Index]raft.Term
	snapshot raft.Index
	commit   raft.Index // highest commit index that the node has seen
}

// logs tracks the logs of all nodes for display.
type logs struct {
	names []string
	disks map[string]*disk
	texts map[place]rowText
}

type rowText struct {
	text string
	own  bool // issued by the cluster, not by a user
}

// A Row is one log command as the page shows it.
type Row struct {
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
	Text  string `json:"text"`
	Own   bool   `json:"own,omitempty"` // issued by the cluster, not by a user
	// On has one character per node: "." for absent, "w" for written, "c" for known to be
	// committed, and "s" for included in a snapshot.
	On string `json:"on"`
}

func newLogs(names []string) *logs {
	l := &logs{names: names, disks: map[string]*disk{}, texts: map[place]rowText{}}
	for _, n := range names {
		l.disks[n] = &disk{terms: map[raft.Index]raft.Term{}}
	}
	return l
}

// Started implements lab.View.
func (l *logs) Started(node string, rec *persist.Recovered) {
	d := l.disks[node]
	clear(d.terms)
	if rec.Snapshot != nil {
		d.snapshot = rec.Snapshot.Index
	}
	l.append(d, rec.Entries)
}

// Wrote implements lab.View.
func (l *logs) Wrote(node string, s *raft.Save) {
	d := l.disks[node]
	if s.Reset != nil {
		clear(d.terms)
		d.snapshot = s.Reset.Index
	}
	if s.Truncate {
		maps.DeleteFunc(d.terms, func(i raft.Index, _ raft.Term) bool { return i > s.TruncateTo })
	}
	l.append(d, s.Entries)
}

func (l *logs) append(d *disk, entries []raft.Entry) {
	for _, e := range entries {
		texts := textsOf(e)
		for i := e.First(); i <= e.Index; i++ {
			d.terms[i] = e.Term
			l.texts[place{i, e.Term}] = texts[i-e.First()]
		}
	}
}

// textsOf returns the display text of each command in e, one per index.
func textsOf(e raft.Entry) []rowText {
	texts := make([]rowText, e.Span)
	for i := range texts {
		texts[i] = rowText{fmt.Sprintf("entry of kind %d", e.Kind), true}
	}
	switch e.Kind {
	case raft.EntryNoop:
		texts[0].text = "new leader"
	case raft.EntryConfig:
		texts[0].text = "members"
	case raft.EntryBatch:
		batch, _ := command.ReadBatch(e.Data, e.Span) // malformed commands keep their placeholder
		for i, b := range batch.Commands() {
			texts[i] = textOf(b)
		}
	}
	return texts
}

func textOf(cmd []byte) rowText {
	c, err := luatext.DecodeLogCommand(cmd)
	text, own := c.Text, false
	switch {
	case err != nil:
		text = err.Error()
	case c.Kind == "open":
		text, own = "new session", true
	case c.Kind == "upgrade":
		own = true
	case c.Kind == "tick":
		text, own = "timers", true
	case c.Kind == "deploy":
		text = strings.ReplaceAll(strings.Trim(fmt.Sprint(c.Args), "[]"), " ", ", ")
		text = "deploy " + text
	}
	if len(text) > rowBytesMax {
		text = strings.ToValidUTF8(text[:rowBytesMax], "") + "..."
	}
	return rowText{tty.Harmless(text), own}
}

// rows returns the newest rows in log order.
func (l *logs) rows(nodes []lab.Node) []Row {
	last := raft.Index(0)
	for _, n := range nodes {
		d := l.disks[n.Name]
		if n.Up && !n.Writing {
			d.commit, d.snapshot = max(d.commit, n.Commit), max(d.snapshot, n.Snapshot)
		}
		for i := range d.terms {
			last = max(last, i)
		}
	}
	l.forget(last)
	places := slices.SortedFunc(maps.Keys(l.texts), func(a, b place) int { return cmp.Or(cmp.Compare(a.index, b.index), cmp.Compare(a.term, b.term)) })
	rows := []Row{}
	for _, p := range places {
		on := make([]byte, len(l.names))
		committed := slices.ContainsFunc(l.names, func(n string) bool { return l.disks[n].terms[p.index] == p.term && l.disks[n].commit >= p.index })
		for i, n := range l.names {
			on[i] = l.disks[n].on(p, committed)
		}
		if strings.Trim(string(on), ".") == "" {
			delete(l.texts, p) // every node has overwritten this entry
			continue
		}
		t := l.texts[p]
		rows = append(rows, Row{uint64(p.index), uint64(p.term), t.text, t.own, string(on)})
	}
	return rows
}

func (d *disk) on(p place, committed bool) byte {
	term, has := d.terms[p.index]
	switch {
	case has && term == p.term && p.index <= d.commit:
		return 'c'
	case has && term == p.term:
		return 'w'
	case !has && committed && p.index <= d.snapshot:
		return 's'
	}
	return '.'
}

func (l *logs) forget(last raft.Index) {
	if last < rowsMax {
		return
	}
	maps.DeleteFunc(l.texts, func(p place, _ rowText) bool { return p.index <= last-rowsMax })
	for _, d := range l.disks {
		maps.DeleteFunc(d.terms, func(i raft.Index, _ raft.Term) bool { return i <= last-rowsMax })
	}
}
