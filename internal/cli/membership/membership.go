// Package membership finds the members that syncsh member and syncsh transfer name, and explains why the
// leader has rejected a change. A name that several members share is an error, and never selects one of them.
package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
)

// IDDigits is the number of hex digits in a member id.
const IDDigits = 16

// HasID reports whether text is m's id. Like the client, it accepts upper-case digits: an id that
// matches no member is sent to the leader, to ask whether it was removed earlier.
func HasID(m client.Member, text string) bool { return strings.EqualFold(m.ID, text) }

// Current returns the members as of now. A removed, partitioned or lagging node knows only
// an earlier list, so a linearizable read first waits for that node, or moves c to another one.
func Current(ctx context.Context, c *client.Client) ([]client.Member, error) {
	_, err := c.Exec(ctx, client.OpQuery, client.Linearizable, command.AppendSettings(nil))
	if err != nil && client.CodeOf(err) != client.CodeDiverged { // a diverged node still changes members
		return nil, err
	}
	return c.Members(ctx)
}

// Find finds a member by name or id. It fails if several members share the name, as
// can happen after a host is replaced.
func Find(ctx context.Context, c *client.Client, name string) (client.Member, error) {
	members, err := Current(ctx, c)
	if err != nil {
		return client.Member{}, err
	}
	return Pick(members, name)
}

// Pick is like Find, but searches a list.
func Pick(members []client.Member, name string) (client.Member, error) {
	var found []client.Member
	for _, m := range members {
		if HasID(m, name) {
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

// PickPair finds the member to remove and the learner that replaces it.
func PickPair(members []client.Member, names []string) (old, learner client.Member, err error) {
	if len(names) == 2 {
		if old, err = Pick(members, names[0]); err == nil {
			learner, err = Pick(members, names[1])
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

// AlreadyReplaced reports whether there is nothing to replace: the new member votes and responds,
// and the old one is not a member.
func AlreadyReplaced(ctx context.Context, c *client.Client, members []client.Member, names []string) (voter client.Member, done bool) {
	voter, err := Pick(members, names[len(names)-1])
	remains := func(m client.Member) bool { return m.ID != voter.ID && (m.Name == names[0] || HasID(m, names[0])) }
	if err != nil || voter.Role != "voter" || slices.ContainsFunc(members, remains) {
		return voter, false
	}
	// The voter must be alive. A dead one could be the old member, not yet replaced.
	s, err := c.Status(ctx)
	return voter, err == nil && slices.ContainsFunc(s.Nodes, func(n client.StatusNode) bool { return n.ID == voter.ID && n.Alive })
}

// WasRemoved reports whether the leader confirms that id, which is not a current member, was
// removed earlier. A name can't be confirmed, so it may just be misspelt.
func WasRemoved(ctx context.Context, c *client.Client, id string) bool {
	return len(id) == IDDigits && c.RemoveMember(ctx, id) == nil
}

// IsLeader reports whether m is known to be the leader.
func IsLeader(ctx context.Context, c *client.Client, m client.Member) bool {
	s, err := c.NodeStatus(ctx)
	return err == nil && m.Name != "" && s.Leader == m.Name
}

// BackupWarnings returns a warning if m is the only running member that can take scheduled backups.
func BackupWarnings(ctx context.Context, c *client.Client, m client.Member) []string {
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

// Explain rewrites a raft error, replacing the member's id with its name.
func Explain(err error, m client.Member) error {
	var failed *client.Error
	if !errors.As(err, &failed) || (failed.Code != client.CodeBadArgument && failed.Code != client.CodeOverloaded) {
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
