package client

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/raft"
)

// PromoteMember makes a learner a voter, and returns once the change is committed. id is a
// Member.ID.
func (c *Client) PromoteMember(ctx context.Context, id string) error {
	return c.members(ctx, []string{id}, nil)
}

// RemoveMember permanently removes a member, and returns once the change is committed. It refuses
// to remove the leader if the other voters lack the connections to elect another.
func (c *Client) RemoveMember(ctx context.Context, id string) error {
	if err := c.checkSuccession(ctx, id, ""); err != nil {
		return err
	}
	return c.members(ctx, nil, []string{id})
}

// ReplaceMember removes a member and promotes a learner in one atomic change, so replacing a
// voter never changes the number of voters. If learner already votes and old is down and does
// not, it assumes that the autopilot has done that part, and only removes old. It refuses what
// RemoveMember refuses, but counts learner as a voter.
func (c *Client) ReplaceMember(ctx context.Context, old, learner string) error {
	members, err := c.Members(ctx)
	if err != nil {
		return err
	}
	leaves, joins := memberByID(members, old), memberByID(members, learner)
	if leaves.Alive && leaves.Role != "voter" && joins.Role == "voter" { // the leader would only remove old
		return badArgument("%s is already a voter and %s is not; name the member to remove first, or use 'syncsh member remove'", joins.Name, leaves.Name)
	}
	if leaves.ID != "" && leaves.Role != "voter" && joins.Role == "learner" && leaves.ID != joins.ID {
		c.warn("%s is not a voter (its role is %s), so promoting %s adds a voter", leaves.Name, leaves.Role, joins.Name)
	}
	if err := c.checkSuccession(ctx, old, learner); err != nil {
		return err
	}
	return c.members(ctx, []string{learner}, []string{old})
}

// memberByID returns the zero Member if there is none with that id.
func memberByID(members []Member, id string) Member {
	want, err := memberID(id)
	for _, m := range members {
		if have, _ := memberID(m.ID); err == nil && have == want {
			return m
		}
	}
	return Member{}
}

func (c *Client) members(ctx context.Context, promote, remove []string) error {
	var ids [2][]raft.ID
	for i, texts := range [][]string{promote, remove} {
		for _, text := range texts {
			id, err := memberID(text)
			if err != nil {
				return err
			}
			ids[i] = append(ids[i], id)
		}
	}
	_, err := c.Exec(ctx, wire.OpMember, c.cfg.Mode, wire.AppendMemberChange(nil, ids[0], ids[1]))
	return err
}

// TransferLeadership transfers leadership to the given member, or to any voter if id is
// empty. It returns once the transfer has started.
func (c *Client) TransferLeadership(ctx context.Context, id string) error {
	n := raft.ID(0)
	if id != "" {
		var err error
		if n, err = memberID(id); err != nil {
			return err
		}
	}
	_, err := c.Exec(ctx, wire.OpTransfer, c.cfg.Mode, wire.AppendTransfer(nil, n))
	return err
}

func memberID(id string) (raft.ID, error) {
	n, err := strconv.ParseUint(id, 16, 64)
	if err != nil || n == 0 {
		return 0, badArgument("invalid member id %q: expected 16 hex digits", id)
	}
	return raft.ID(n), nil
}

// A node redials at least once a second, so checkSuccession allows a connection that long and more.
const successionPolls = 12

// successionPollPause is a variable so that tests can shorten it.
var successionPollPause = 250 * time.Millisecond

// checkSuccession returns an error if the member with the id removed is the leader, and the voters
// that remain, with the learner promoted, lack the connections to elect another. The leader's own
// check covers only its connections to them.
func (c *Client) checkSuccession(ctx context.Context, removed, promoted string) error {
	own, err := c.NodeStatus(ctx)
	if err != nil {
		return err
	}
	old, learner := memberByID(own.Members, removed), memberByID(own.Members, promoted)
	if old.ID == "" || old.Name != own.Leader {
		return nil
	}
	for poll := 1; ; poll++ {
		s, err := c.Status(ctx)
		if err != nil {
			return err
		}
		broken := blocksSuccession(s, old.ID, learner.ID)
		if broken == "" {
			return nil
		}
		if poll == successionPolls || !c.pause(ctx, successionPollPause) {
			return badArgument("without %s, no leader could be elected, because there is no TCP connection between %s; nothing was changed", old.Name, broken)
		}
	}
}

// blocksSuccession returns the broken links that would prevent an election after a change of
// members, or "".
func blocksSuccession(s *Status, removed, promoted string) string {
	var running []runningVoter
	voters := 0
	for _, n := range s.Nodes {
		if n.ID == removed || (n.ID != promoted && !slices.Contains([]string{"leader", "follower", "candidate"}, n.Role)) {
			continue
		}
		voters++
		if n.Alive {
			running = append(running, runningVoter{ID: n.ID, Name: n.Name, Disconnected: n.Disconnected})
		}
	}
	if canElect(running, voters/2+1) {
		return ""
	}
	return brokenLinks(running)
}
