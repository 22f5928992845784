package load

import (
	"context"
	"errors"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
)

// CheckHolds refuses a load that must hold an object, if the cluster has yet to finish its upgrade. That cluster would
// fire the object's overdue timers and rows.
func (l *Load) CheckHolds(ctx context.Context, c *client.Client, fireOverdue bool) error {
	status, err := c.Status(ctx)
	if err != nil || status.Machine >= command.HoldsMachineVersion {
		return err
	}
	if len(l.Plan.Held) > 0 {
		return errors.New(command.NeedsUpgrade("loading an object that is held", command.HoldsMachineVersion))
	}
	if fireOverdue {
		return nil
	}
	tried, err := l.DryRun(ctx, c, l.User)
	if err != nil || tried.Held == "" {
		return err
	}
	return errors.New(command.NeedsUpgrade("holding overdue timers and rows", command.HoldsMachineVersion) + ", or add --fire-overdue")
}
