package backup

import (
	"fmt"
	"path/filepath"
	"slices"
)

// A restart makes a Schedule forget its backups. An empty destination, such as a volume that is no
// longer mounted, would then look like a new one. So the node remembers the newest backup that it
// has seen there, and the first listing after a start must not be older.

// remember notes the newest of the cluster's backups in a listing. The first call also compares
// them with the backup that the node had seen before it started.
func (s *Schedule) remember(stored []Name, cluster string) {
	var newest string
	if len(stored) > 0 {
		newest = s.Store.Location(stored[len(stored)-1].String())
	}
	if !s.listed {
		s.listed = true
		var err error
		if s.remembered, err = s.node.RememberedBackup(); err != nil {
			s.Log.Warn("can't tell whether backups were lost while the node was down", "err", err)
			s.node.RememberBackup(newest)
			s.remembered = newest
		}
		if s.wasLost(s.remembered, stored, cluster) {
			s.node.BackupCorrupt(fmt.Errorf("%s disappeared while the node was down; is the destination's volume mounted?", s.remembered))
		}
	}
	if newest != s.remembered {
		s.node.RememberBackup(newest)
		s.remembered = newest
	}
}

// wasLost reports whether location names a backup of the cluster in this store, which now has
// neither that backup nor a later one.
func (s *Schedule) wasLost(location string, stored []Name, cluster string) bool {
	was, generated := parseName(filepath.Base(location))
	if !generated || was.Cluster != cluster || s.Store.Location(was.String()) != location {
		return false
	}
	return !slices.ContainsFunc(stored, func(n Name) bool { return compare(n, was) >= 0 })
}
