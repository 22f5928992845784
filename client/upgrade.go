package client

import (
	"cmp"
	"fmt"
	"slices"
)

// UpgradeBlocker is a member that holds back an upgrade of the machine version.
type UpgradeBlocker struct {
	Name string `json:"name"`
	Why  string `json:"why"`
}

// addMachine fills in the state machine's status. answers[i] comes from members[i].
func (s *Status) addMachine(members []Member, answers []*timed) {
	highest := 0
	for _, a := range answers {
		if a == nil {
			continue
		}
		s.Machine, highest = max(s.Machine, a.Machine), max(highest, a.MachineMax)
		if a.Applied == s.Index.Applied {
			s.FailedTimers, s.Migrating = a.FailedTimers, a.Migrating
			s.VotersTarget, s.SessionsEvicted = a.VotersTarget, a.SessionsEvicted
		}
	}
	if highest <= s.Machine {
		return
	}
	for i, a := range answers {
		why := ""
		switch {
		case a == nil:
			why = "does not respond"
		case a.UpgradeError != "":
			why = "reports that " + a.UpgradeError
		case a.Machine > 0 && max(a.MachineMax, 1) < highest:
			why = fmt.Sprintf("runs build %s, which supports only version %d", a.Version, max(a.MachineMax, 1))
		default:
			continue
		}
		s.UpgradeHeldBy = append(s.UpgradeHeldBy, UpgradeBlocker{members[i].Name, why})
	}
	slices.SortFunc(s.UpgradeHeldBy, func(x, y UpgradeBlocker) int { return cmp.Compare(x.Name, y.Name) })
}
