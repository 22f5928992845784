package doctor

import (
	"fmt"
	"slices"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/wire"
)

// exposure says which calls the loss of all nodes would lose now. It is silent while the alarm backup_behind says so.
func exposure(s *client.Status) []Check {
	isBehind := func(n client.StatusNode) bool {
		return slices.ContainsFunc(n.Alarms, func(a client.Alarm) bool { return a.Name == wire.AlarmBackupBehind })
	}
	if s.Backup == nil || slices.ContainsFunc(s.Nodes, isBehind) {
		return nil
	}
	switch log := s.Backup.Log; {
	case log == nil:
		return []Check{{"exposure", "", Skip, "no running member uploads the log, so a restore loses the calls since the last backup",
			"to lose only about a second, run the nodes of this release without --history off"}}
	case !log.Uploads:
		return []Check{{"exposure", "", Skip, "no member is uploading the log at the moment", "run the check again once a node has taken over"}}
	default:
		age := time.Duration(log.ExposureSeconds * float64(time.Second)).Round(100 * time.Millisecond)
		return []Check{{"exposure", "", OK, fmt.Sprintf("%v; a restore reaches index %d", age, log.Index), ""}}
	}
}
