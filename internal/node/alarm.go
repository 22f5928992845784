package node

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/syncsh/syncsh/internal/wire"
)

const (
	// alarmKept is for how long the status shows an alarm after the last time.
	alarmKept = time.Hour
	// alarmLogged is how often the log has an alarm of one kind at most: whatever causes
	// one may cause thousands.
	alarmLogged = time.Minute
)

// raised are the alarms of a node, one for each kind.
type raised struct {
	mu   sync.Mutex
	kind map[string]*raisedAlarm
}

type raisedAlarm struct {
	wire.Alarm
	last, logged time.Time
}

// alarm tells people of something that no well-run cluster has, by the log and the
// status. Kind is one of the program's own words. Any goroutine may call it.
func (n *Node) alarm(kind, text string) {
	now := time.Now()
	n.alarms.mu.Lock()
	a := n.alarms.kind[kind]
	if a == nil || now.Sub(a.last) > alarmKept {
		a = &raisedAlarm{Alarm: wire.Alarm{Name: kind}}
		if n.alarms.kind == nil {
			n.alarms.kind = map[string]*raisedAlarm{}
		}
		n.alarms.kind[kind] = a
	}
	a.Text, a.last = text, now
	a.Count++
	log, count := now.Sub(a.logged) >= alarmLogged, a.Count
	if log {
		a.logged = now
	}
	n.alarms.mu.Unlock()
	if log {
		n.log.Error("alarm", "kind", kind, "text", text, "count", count)
	}
}

// addAlarms puts all alarms into a status: those that were raised, and the states that it
// tells of and that must not last.
func (n *Node) addAlarms(s *wire.NodeStatus) {
	n.alarms.mu.Lock()
	for _, a := range n.alarms.kind {
		if time.Since(a.last) <= alarmKept {
			s.Alarms = append(s.Alarms, a.Alarm)
		}
	}
	n.alarms.mu.Unlock()
	is := func(kind, format string, args ...any) {
		s.Alarms = append(s.Alarms, wire.Alarm{Name: kind, Text: fmt.Sprintf(format, args...), Count: 1})
	}
	if s.Diverged {
		is("diverged", "its state differs from that of a majority since index %d to %d: out of service until a snapshot has replaced it", s.Divergence.After+1, s.Divergence.At)
	}
	if s.Undecided {
		is("undecided", "the states of the voters differ, and none is that of a majority")
	}
	if s.Role == "removed" {
		is("removed", "it was removed from the cluster; to come back it needs an empty data directory")
	}
	if s.DiskFull != "" {
		is("disk_full", "%s", s.DiskFull)
	}
	slices.SortFunc(s.Alarms, func(a, b wire.Alarm) int { return cmp.Compare(a.Name, b.Name) })
}
