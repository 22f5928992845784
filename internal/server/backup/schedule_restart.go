package backup

import (
	"fmt"
	"path/filepath"
	"slices"
)

// A restart makes a schedule forget its backups. An empty destination, such as a volume that is no
// longer mounted, would then look like a new one. So the node remembers the newest backup that it
// has seen there, and the first listing after a start must not be older.

// remember notes the newest of the cluster's backups in a listing. The first call also compares
// them with the backup that the node had seen before it started.
func (s *schedule) remember(stored []Name) {
	var newest string
	if len(stored) > 0 {
		newest = s.Store.Location(stored[len(stored)-1].String())
	}
	if s.remembered == nil {
		before, err := s.Host.RememberedBackup()
		if err != nil {
			s.Log.Warn("can't tell whether backups were lost while the node was down", "err", err)
			s.Host.RememberBackup(newest)
			before = newest
		}
		if s.wasLost(before, stored) {
			s.Host.BackupCorrupt(fmt.Errorf("%s disappeared while the node was down; is the destination's volume mounted?", before))
		}
		s.remembered = &before
	}
	if newest != *s.remembered {
		s.Host.RememberBackup(newest)
		s.remembered = &newest
	}
}

// wasLost reports whether location names a backup of the cluster in this store, which now has
// neither that backup nor a later one.
func (s *schedule) wasLost(location string, stored []Name) bool {
	was, generated := parseName(filepath.Base(location))
	if !generated || was.Cluster != s.Host.Cluster() || s.Store.Location(was.String()) != location {
		return false
	}
	return !slices.ContainsFunc(stored, func(n Name) bool { return compare(n, was) >= 0 })
}
