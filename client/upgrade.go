package client

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// supports reports whether the cluster's machine version has a kind of command, at the given log index
// or later. A node that has not applied that index, as when it is starting, may report any lower version.
func (c *Client) supports(ctx context.Context, kind command.Kind, index uint64) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Timeout)
	defer cancel()
	var backoff Backoff
	for {
		s, err := c.NodeStatus(ctx)
		if err != nil {
			return false, err
		}
		if has := s.Machine >= kind.Since(); has || s.Applied >= index {
			return has, nil
		}
		c.pause(ctx, backoff.Next())
		// This read waits for the node to catch up, or moves the client to another.
		if _, _, err := c.DescribeSince(ctx, Linearizable, index); err != nil {
			return false, err
		}
	}
}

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
			s.TimersEvicted = timersEvicted(a.Memory)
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
		case a.Machine > 0 && a.MachineMax < highest:
			why = fmt.Sprintf("runs build %s, which supports only version %d", a.Version, a.MachineMax)
		default:
			continue
		}
		s.UpgradeHeldBy = append(s.UpgradeHeldBy, UpgradeBlocker{members[i].Name, why})
	}
	slices.SortFunc(s.UpgradeHeldBy, func(x, y UpgradeBlocker) int { return cmp.Compare(x.Name, y.Name) })
}

func timersEvicted(memory []wire.HolderUsage) uint64 {
	for _, h := range memory {
		if h.Name == "failed_timers" {
			return h.Shed
		}
	}
	return 0
}
