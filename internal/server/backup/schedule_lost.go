package backup

import (
	"encoding/json"
	"fmt"
	"maps"
	"time"

	"github.com/syncsh/syncsh/raft"
)

// losses is the part of a schedule that notices the loss of a daily, weekly or monthly copy. Every node watches,
// since the responsible one may be too new to have seen the copy.
type losses struct {
	inventory *inventory       // nil before the first listing
	keeps     map[raft.ID]Keep // as each member has last reported
	hasLosses bool
}

// hearKeeps notes the members' numbers. A member that is down may have deleted copies before it stopped.
func (l *losses) hearKeeps(members []Member) {
	keeps := map[raft.ID]Keep{}
	for _, m := range members {
		keeps[m.ID] = l.keeps[m.ID]
		if m.Backup != nil {
			keeps[m.ID], _ = ParseKeep(m.Backup.KeepPeriods) // "" gives no numbers
		}
	}
	l.keeps = keeps
}

// leastKeep lowers this node's numbers to those of any other member, as during a rolling restart with a lower number.
func (s *schedule) leastKeep() Keep {
	least := s.Keep
	for id, other := range s.keeps {
		for _, p := range periods {
			if count := *other.count(p); count > 0 && id != s.Host.ID() {
				*least.count(p) = min(*least.count(p), count)
			}
		}
	}
	return least
}

// reportLosses compares a listing with the inventory, and raises or clears the alarm.
func (s *schedule) reportLosses(files []File, now time.Time) {
	if s.inventory == nil {
		s.inventory = s.loadInventory()
	}
	if destination := s.Store.Location(""); s.inventory.Destination != destination {
		s.inventory = &inventory{Destination: destination}
	}
	cluster := s.Host.Cluster()
	next, lost := s.inventory.after(files, cluster, s.leastKeep(), now)
	if next.Accepted != s.inventory.Accepted || !maps.Equal(next.Sizes, s.inventory.Sizes) {
		s.saveInventory(next)
	}
	s.inventory = &next
	s.hasLosses = len(lost) > 0
	if !s.hasLosses {
		s.Host.BackupLost("")
		return
	}
	what := s.Store.Location(lost[0]) + " has disappeared or changed its size"
	if len(lost) > 1 {
		what = fmt.Sprintf("%d of the kept backups, from %s on, have disappeared or changed their size", len(lost), s.Store.Location(lost[0]))
	}
	s.Host.BackupLost(fmt.Sprintf("%s; put the files back, or accept the loss by creating this empty file: %s", what, s.Store.Location(next.nextAcceptance(cluster))))
}

func (s *schedule) loadInventory() *inventory {
	var v inventory
	text, err := s.Host.RememberedCopies()
	if err == nil && text != "" {
		err = json.Unmarshal([]byte(text), &v)
	}
	if err != nil {
		s.Log.Warn("can't tell whether daily, weekly or monthly backups were lost while the node was down", "err", err)
		v = inventory{}
		s.saveInventory(v)
	}
	return &v
}

func (s *schedule) saveInventory(v inventory) {
	text, _ := json.Marshal(v) // strings and numbers can't fail
	s.Host.RememberCopies(string(text))
}
