package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/membership"
)

func newMemberCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "member",
		Short: "Promote, remove or replace cluster members",
		Long: `Changes the cluster's membership through the log, one change at a time. There is
no "add": a node started with --join and an empty data directory joins as a
learner, which replicates the log and serves clients but does not vote.

The autopilot normally promotes learners for you; see docs/OPERATIONS.md.

Repeating a change that has already completed is not an error. Specify a removed
member by its id, though: the cluster does not remember its name.`,
		Example: "  syncsh member promote n4\n  syncsh member remove n2\n  syncsh member replace n2 n5",
		RunE: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 && args[0] == "add" {
				return usage("member: there is no add command: start the node with --join and an empty --data; it joins as a learner, and becomes a voter after 'syncsh member promote NAME'")
			}
			return usage("member: expected promote NAME, remove NAME or replace OLD NEW; see 'syncsh member --help'")
		},
	}
	cmd.AddCommand(
		memberChange("promote", "Promote a learner to voter", "promoted", (*client.Client).PromoteMember),
		memberChange("remove", "Remove a member permanently", "removed", (*client.Client).RemoveMember),
		newReplace(),
	)
	return cmd
}

// memberChange returns a subcommand that calls the do function for one member.
func memberChange(name, short, done string, do func(*client.Client, context.Context, string) error) *cobra.Command {
	cmd := &cobra.Command{
		Use:     name + " NAME|ID",
		Short:   short,
		Example: "  syncsh member " + name + " n4",
		Args:    cobra.ExactArgs(1),
	}
	f := clientCommand(cmd, actingFlag, func(ctx context.Context, c *client.Client, f *clientFlags, args []string) error {
		m, err := membership.Find(ctx, c, args[0])
		already := "" // the member's state, if the command had nothing to change
		if client.CodeOf(err) == client.CodeNotFound && len(args[0]) == membership.IDDigits && do(c, ctx, args[0]) == nil {
			m, err = client.Member{Name: args[0], ID: args[0]}, nil // the leader confirms that this id was already removed
			already = "was already removed"
		} else if err == nil {
			if name == "promote" && m.Role == "voter" {
				already = "is already a voter"
				if !m.Alive { // its replacement may have the same name, and not have joined yet
					already += ", but is down"
				}
			}
			var warnings []string
			if name == "remove" {
				warnings = membership.BackupWarnings(ctx, c, m)
			}
			if err = membership.Explain(do(c, ctx, m.ID), m); err == nil {
				for _, text := range warnings {
					warn(cmd, text)
				}
			}
		}
		if err != nil {
			return err
		}
		result := map[string]any{done: m.Name, "id": m.ID}
		if already != "" {
			result["unchanged"] = true
			return f.print(result, "%s %s; nothing to %s", m.Name, already, name)
		}
		return f.print(result, "%s %s (%s)", done, m.Name, m.ID)
	})
	cmd.ValidArgsFunction = f.completeMember
	return cmd
}

func newReplace() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "replace OLD [NEW]",
		Short: "Atomically replace a member with a learner",
		Long: `Removes a member and promotes a learner in a single step, so replacing a voter
never changes the number of voters. Given one name, the learner with that name
replaces the voter with the same name, for example after a host returns with an
empty disk.`,
		Example: "  syncsh member replace n2 n5\n  syncsh member replace n2",
		Args:    cobra.RangeArgs(1, 2),
	}
	f := clientCommand(cmd, actingFlag, func(ctx context.Context, c *client.Client, f *clientFlags, args []string) error {
		members, err := membership.Current(ctx, c)
		if err != nil {
			return err
		}
		if voter, done := membership.AlreadyReplaced(ctx, c, members, args); done {
			if args[0] != voter.Name && !membership.HasID(voter, args[0]) && !membership.WasRemoved(ctx, c, args[0]) {
				return &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("no member %q, and %s is already a voter; nothing was changed; see 'syncsh members'", args[0], voter.Name)}
			}
			return f.print(map[string]string{"removed": "", "removed_id": "", "promoted": voter.Name, "promoted_id": voter.ID},
				"%s (%s) is already a voter; nothing to replace", voter.Name, voter.ID)
		}
		old, learner, err := membership.PickPair(members, args)
		if err != nil {
			return err
		}
		if old.ID == learner.ID {
			return &client.Error{Code: client.CodeBadArgument, Message: old.Name + " can't replace itself"}
		}
		if old.Role != "voter" && learner.Role == "learner" {
			warn(cmd, fmt.Sprintf("%s is not a voter (its role is %s), so promoting %s adds a voter", old.Name, old.Role, learner.Name))
		}
		if err := c.ReplaceMember(ctx, old.ID, learner.ID); err != nil {
			return membership.Explain(membership.Explain(err, learner), old)
		}
		if learner.Role == "voter" { // the autopilot has promoted it, or the arguments are swapped
			warn(cmd, fmt.Sprintf("%s was already a voter, so the only change is the removal of %s; the arguments are OLD, then NEW", learner.Name, old.Name))
		}
		return f.print(map[string]string{"removed": old.Name, "removed_id": old.ID, "promoted": learner.Name, "promoted_id": learner.ID},
			"%s (%s) replaced %s (%s)", learner.Name, learner.ID, old.Name, old.ID)
	})
	cmd.ValidArgsFunction = f.completeMember
	return cmd
}

func newTransfer() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "transfer [NAME|ID]",
		Short: "Transfer leadership to another voter",
		Long: `Starts a leadership transfer to the named voter, or to the most up-to-date one. A
voter with a higher --priority takes the leadership back soon afterwards.`,
		Example: "  syncsh transfer n2",
		Args:    cobra.MaximumNArgs(1),
	}
	f := clientCommand(cmd, actingFlag, func(ctx context.Context, c *client.Client, f *clientFlags, args []string) error {
		var to client.Member
		if len(args) == 1 {
			var err error
			if to, err = membership.Find(ctx, c, args[0]); err != nil {
				return err
			}
		}
		if err := c.TransferLeadership(ctx, to.ID); err != nil {
			if client.CodeOf(err) == client.CodeBadArgument && membership.IsLeader(ctx, c, to) {
				return &client.Error{Code: client.CodeBadArgument, Message: to.Name + " is already the leader"}
			}
			return membership.Explain(err, to)
		}
		return f.print(map[string]string{"transfer": to.Name}, "leadership transfer started")
	})
	cmd.ValidArgsFunction = f.completeMember
	return cmd
}
