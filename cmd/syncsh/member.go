package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
)

func newMemberCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "member",
		Short: "Promote, remove or replace cluster members",
		Long: `Changes the cluster's membership through the log, one change at a time. There is
no "add": a node started with --join and an empty data directory joins as a
learner, which replicates the log and serves clients but does not vote.

The autopilot promotes a learner automatically in three cases:

  - the learner has the same name as a voter that is down
  - a voter has been down for longer than the 'dead_after' setting
  - the cluster has fewer voters than the 'voters' setting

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

// idDigits is the number of hex digits in a member id.
const idDigits = 16

// hasID reports whether text is m's id. Like the client, it accepts upper-case digits: an id that
// matches no member is sent to the leader, to ask whether it was removed earlier.
func hasID(m client.Member, text string) bool { return strings.EqualFold(m.ID, text) }

// memberChange returns a subcommand that calls the do function for one member.
func memberChange(name, short, done string, do func(*client.Client, context.Context, string) error) *cobra.Command {
	cmd := &cobra.Command{
		Use:     name + " NAME|ID",
		Short:   short,
		Example: "  syncsh member " + name + " n4",
		Args:    cobra.ExactArgs(1),
	}
	f := clientCommand(cmd, actingFlag, func(ctx context.Context, c *client.Client, f *clientFlags, args []string) error {
		m, err := findMember(ctx, c, args[0])
		already := "" // the member's state, if the command had nothing to change
		if client.CodeOf(err) == client.CodeNotFound && len(args[0]) == idDigits && do(c, ctx, args[0]) == nil {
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
				warnings = endsBackups(ctx, c, m)
			}
			if err = memberError(do(c, ctx, m.ID), m); err == nil {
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

// endsBackups returns a warning if m is the only running member that can take scheduled backups.
func endsBackups(ctx context.Context, c *client.Client, m client.Member) []string {
	if !m.Alive {
		return nil // its flags are unknown, and asking would only take time
	}
	s, err := c.Status(ctx)
	if err != nil {
		return nil
	}
	takers := slices.DeleteFunc(s.Nodes, func(n client.StatusNode) bool { return n.Backup == nil })
	if len(takers) != 1 || takers[0].ID != m.ID {
		return nil
	}
	return []string{m.Name + " was the only running member with --backup-to, so scheduled backups have stopped"}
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
		members, err := currentMembers(ctx, c)
		if err != nil {
			return err
		}
		if voter, done := replaced(ctx, c, members, args); done {
			if args[0] != voter.Name && !hasID(voter, args[0]) && !wasRemoved(ctx, c, args[0]) {
				return &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("no member %q, and %s is already a voter; nothing was changed; see 'syncsh members'", args[0], voter.Name)}
			}
			return f.print(map[string]string{"removed": "", "removed_id": "", "promoted": voter.Name, "promoted_id": voter.ID},
				"%s (%s) is already a voter; nothing to replace", voter.Name, voter.ID)
		}
		old, learner, err := pickPair(members, args)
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
			return memberError(memberError(err, learner), old)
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

// wasRemoved reports whether the leader confirms that id, which is not a current member, was
// removed earlier. A name can't be confirmed, so it may just be misspelt.
func wasRemoved(ctx context.Context, c *client.Client, id string) bool {
	return len(id) == idDigits && c.RemoveMember(ctx, id) == nil
}

// replaced reports whether there is nothing to replace: the new member votes and responds,
// and the old one is not a member.
func replaced(ctx context.Context, c *client.Client, members []client.Member, names []string) (voter client.Member, done bool) {
	voter, err := pickMember(members, names[len(names)-1])
	remains := func(m client.Member) bool { return m.ID != voter.ID && (m.Name == names[0] || hasID(m, names[0])) }
	if err != nil || voter.Role != "voter" || slices.ContainsFunc(members, remains) {
		return voter, false
	}
	// The voter must be alive. A dead one could be the old member, not yet replaced.
	s, err := c.Status(ctx)
	return voter, err == nil && slices.ContainsFunc(s.Nodes, func(n client.StatusNode) bool { return n.ID == voter.ID && n.Alive })
}

// pickPair finds the member to remove and the learner that replaces it.
func pickPair(members []client.Member, names []string) (old, learner client.Member, err error) {
	if len(names) == 2 {
		if old, err = pickMember(members, names[0]); err == nil {
			learner, err = pickMember(members, names[1])
		}
		return old, learner, err
	}
	for _, m := range members {
		switch {
		case m.Name != names[0]:
		case m.Role == "voter" && old.ID == "":
			old = m
		case m.Role == "learner" && learner.ID == "":
			learner = m
		default:
			old.ID = "" // more than two members have this name
		}
	}
	if old.ID == "" || learner.ID == "" {
		err = &client.Error{Code: client.CodeBadArgument, Message: fmt.Sprintf("expected exactly one voter and one learner named %s; specify both members (see 'syncsh members')", names[0])}
	}
	return old, learner, err
}

func newTransfer() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "transfer [NAME|ID]",
		Short: "Transfer leadership to another voter",
		Long: `Starts a leadership transfer to the named voter, or to the most up-to-date one.
'syncsh status' shows the current leader. A voter with a higher --priority takes
the leadership back soon afterwards.`,
		Example: "  syncsh transfer n2",
		Args:    cobra.MaximumNArgs(1),
	}
	f := clientCommand(cmd, actingFlag, func(ctx context.Context, c *client.Client, f *clientFlags, args []string) error {
		var to client.Member
		if len(args) == 1 {
			var err error
			if to, err = findMember(ctx, c, args[0]); err != nil {
				return err
			}
		}
		if err := c.TransferLeadership(ctx, to.ID); err != nil {
			if client.CodeOf(err) == client.CodeBadArgument && leads(ctx, c, to) {
				return &client.Error{Code: client.CodeBadArgument, Message: to.Name + " is already the leader"}
			}
			return memberError(err, to)
		}
		return f.print(map[string]string{"transfer": to.Name}, "leadership transfer started")
	})
	cmd.ValidArgsFunction = f.completeMember
	return cmd
}

// leads reports whether m is known to be the leader.
func leads(ctx context.Context, c *client.Client, m client.Member) bool {
	s, err := c.NodeStatus(ctx)
	return err == nil && m.Name != "" && s.Leader == m.Name
}

// memberError rewrites a raft error, replacing the member's id with its name.
func memberError(err error, m client.Member) error {
	var failed *client.Error
	if !errors.As(err, &failed) || failed.Code != client.CodeBadArgument && failed.Code != client.CodeOverloaded {
		return err
	}
	text := failed.Message
	for _, prefix := range []string{"raft: ", "bad configuration: "} {
		text = strings.TrimPrefix(text, prefix)
	}
	if m.ID != "" {
		text = strings.ReplaceAll(text, m.ID, m.Name)
	}
	switch {
	case strings.HasPrefix(text, "no voter"):
		text = m.Name + " is the only voter"
	case strings.HasSuffix(text, m.Name+" has not caught up") && m.Name != "" && !m.Alive:
		text += ": it is down"
	case strings.HasSuffix(text, "not a learner"):
		text = fmt.Sprintf("%s is not a learner: it is a %s", m.Name, strings.Replace(m.Role, "observer", "node started with --observer", 1))
	case !strings.HasPrefix(text, "transfer target") && !strings.HasPrefix(text, "not a voter"): // the latter up to 0.2
	case m.Name == "":
		text = "no other voter is responding to the leader"
	case m.Role == "voter":
		text = m.Name + " is not responding to the leader"
	default:
		text = fmt.Sprintf("%s is not a voter (its role is %s), so it can't become the leader", m.Name, m.Role)
	}
	return &client.Error{Code: failed.Code, Message: text}
}

// currentMembers returns the members as of now. A removed, partitioned or lagging node knows only
// an earlier list, so a linearizable read first waits for that node, or moves c to another one.
func currentMembers(ctx context.Context, c *client.Client) ([]client.Member, error) {
	_, err := c.Exec(ctx, client.OpQuery, client.Linearizable, command.AppendSettings(nil))
	if err != nil && client.CodeOf(err) != client.CodeDiverged { // a diverged node still changes members
		return nil, err
	}
	return c.Members(ctx)
}

// findMember finds a member by name or id. It fails if several members share the name, as
// can happen after a host is replaced.
func findMember(ctx context.Context, c *client.Client, name string) (client.Member, error) {
	members, err := currentMembers(ctx, c)
	if err != nil {
		return client.Member{}, err
	}
	return pickMember(members, name)
}

func pickMember(members []client.Member, name string) (client.Member, error) {
	var found []client.Member
	for _, m := range members {
		if hasID(m, name) {
			return m, nil
		}
		if m.Name == name {
			found = append(found, m)
		}
	}
	switch len(found) {
	case 0:
		return client.Member{}, &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("no member %q; see 'syncsh members'", name)}
	case 1:
		return found[0], nil
	}
	which := make([]string, len(found))
	for i, m := range found {
		which[i] = fmt.Sprintf("%s (%s, alive: %s)", m.ID, m.Role, map[bool]string{true: "yes", false: "no"}[m.Alive])
	}
	return client.Member{}, &client.Error{Code: client.CodeBadArgument,
		Message: fmt.Sprintf("%d members are named %s: %s; specify an id", len(found), name, strings.Join(which, ", "))}
}
