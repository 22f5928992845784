package client

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// The number of voters in the cluster's status must include only those that can help to commit. A
// voter that is partitioned from the others is not counted, although it still responds to status
// requests.
func TestStatusCountsWhoFollowsTheLeader(t *testing.T) {
	node := func(name, role string, term uint64, leader string) *NodeStatus {
		return &NodeStatus{Name: name, Role: role, Term: term, Leader: leader}
	}
	n1, n2, n3 := node("n1", "leader", 7, "n1"), node("n2", "follower", 7, "n1"), node("n3", "follower", 7, "n1")
	diverged := node("n3", "follower", 7, "n1")
	diverged.Diverged = true
	undecided, full := *n1, *n1
	undecided.Undecided, full.DiskFull = true, "the disks of n1 n2 have no space"
	fullFollower, alarmed := *n2, *n2
	fullFollower.Alarms, alarmed.Alarms = []Alarm{{Name: "disk_full"}}, []Alarm{{Name: "bad_message"}}
	replaying, noSpace, noLog, leaderNoLog := *n3, *n3, *n3, *n1
	replaying.CatchingUp, noSpace.DiskFull, noLog.LogMissing, leaderNoLog.LogMissing = true, "no space", "gone", "gone"
	noSpace.Alarms, noLog.Alarms = []Alarm{{Name: "disk_full"}}, []Alarm{{Name: "log_missing"}}
	for name, k := range map[string]struct {
		answers   []*NodeStatus
		health    Health
		tolerates int
	}{
		"all":                         {[]*NodeStatus{n1, n2, n3}, Healthy, 1},
		"one replays its log":         {[]*NodeStatus{n1, n2, &replaying}, Degraded, 0},
		"one down, one replays":       {[]*NodeStatus{n1, &replaying, nil}, Degraded, 0},
		"one can't store entries":     {[]*NodeStatus{n1, n2, &noSpace}, Degraded, 0},
		"one has lost its log":        {[]*NodeStatus{n1, n2, &noLog}, Degraded, 0},
		"the leader has lost its log": {[]*NodeStatus{&leaderNoLog, n2, n3}, Unhealthy, 0},
		"one down, one lost its log":  {[]*NodeStatus{n1, &noLog, nil}, Unhealthy, 0},
		"one down":                    {[]*NodeStatus{n1, n2, nil}, Degraded, 0},
		"one hears nobody":            {[]*NodeStatus{n1, n2, node("n3", "follower", 7, "")}, Degraded, 0},
		"one still names the leader":  {[]*NodeStatus{n1, n2, node("n3", "follower", 6, "n1")}, Degraded, 0},
		"one names an older leader":   {[]*NodeStatus{n1, n2, node("n3", "leader", 5, "n3")}, Degraded, 0},
		"one diverged":                {[]*NodeStatus{n1, n2, diverged}, Degraded, 0},
		"all states differ":           {[]*NodeStatus{&undecided, n2, n3}, Unhealthy, 0},
		"nothing can be written":      {[]*NodeStatus{&full, &fullFollower, n3}, Unhealthy, 0},
		"a follower's disk is full":   {[]*NodeStatus{n1, &fullFollower, n3}, Degraded, 1},
		"an alarm":                    {[]*NodeStatus{n1, &alarmed, n3}, Degraded, 1},
		"the leader alone":            {[]*NodeStatus{n1, node("n2", "follower", 7, ""), node("n3", "follower", 7, "")}, Unhealthy, 0},
		"one diverged, one cut off":   {[]*NodeStatus{n1, node("n2", "follower", 7, ""), diverged}, Unhealthy, 0},
		"nobody leads":                {[]*NodeStatus{node("n1", "follower", 7, ""), node("n2", "candidate", 7, ""), node("n3", "follower", 7, "")}, Unhealthy, 0},
		"the leader does not answer":  {[]*NodeStatus{nil, n2, n3}, Unhealthy, 0},
		"the first asked is cut off":  {[]*NodeStatus{node("n1", "follower", 6, ""), node("n2", "leader", 7, "n2"), node("n3", "follower", 7, "n2")}, Degraded, 0},
		"learners are not counted up": {[]*NodeStatus{n1, n2, n3, node("n4", "learner", 7, "n1")}, Healthy, 1},
	} {
		first := *k.answers[1]
		if k.answers[0] != nil {
			first = *k.answers[0]
		}
		first.Cluster = "c1"
		for i, role := range []string{"voter", "voter", "voter", "learner"}[:len(k.answers)] {
			first.Members = append(first.Members, Member{Name: []string{"n1", "n2", "n3", "n4"}[i], Role: role})
		}
		answers := make([]*timed, len(k.answers))
		for i, a := range k.answers {
			if a != nil {
				answers[i] = &timed{NodeStatus: a}
			}
		}
		if s := aggregate(&first, answers); s.Health != k.health || s.Tolerates != k.tolerates {
			t.Errorf("%s: %s (%s), tolerates %d; want %s, %d", name, s.Health, s.Why, s.Tolerates, k.health, k.tolerates)
		}
	}
}

// Client.Status must work even if the client is connected to a node that is not a member of the
// cluster. A node that is still joining knows no members, and a removed node has an outdated list
// of members.
func TestStatusThroughANonMember(t *testing.T) {
	startMember := func(name, role, leader string) (*NodeStatus, Member) {
		s := &NodeStatus{Cluster: "c1", Name: name, ID: "id-" + name, Role: role, Term: 7, Leader: leader}
		s.Addr = startFakeNode(t, &wiretest.Node{}, s, echo)
		return s, Member{Name: name, ID: s.ID, Addr: s.Addr, Role: "voter"}
	}
	leader, n1 := startMember("n1", "leader", "n1")
	removed, n2 := startMember("n2", "removed", "")
	removedLater, n3 := startMember("n3", "removed", "")
	joining, n4 := startMember("n4", "joining", "")
	leader.Members, removed.Members, removedLater.Members = []Member{n1}, []Member{n3, n2, n1}, []Member{n1, n3}
	joining.Term = 0
	for _, k := range []struct {
		addrs  []string
		health Health
		voters int
		why    string
	}{
		{[]string{n2.Addr}, Degraded, 1, "n2 was removed"},
		{[]string{n4.Addr, n3.Addr, n1.Addr}, Degraded, 1, "n4 is not a member yet"},
		{[]string{n4.Addr}, Unhealthy, 0, "no leader, n4 is not a member yet"},
	} {
		s, err := dialFirst(t, Config{Addrs: k.addrs}).Status(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if s.Health != k.health || s.Voters != k.voters || s.Why != k.why || len(s.Nodes) != k.voters+1 {
			t.Errorf("%s with %d voters among %d nodes: %s; want %+v", s.Health, s.Voters, len(s.Nodes), s.Why, k)
		}
	}
}

// When too many voters have lost their data directories, the leader refuses writes as if their
// disks were full. The status must not suggest freeing space, which would not help.
func TestStatusOfAQuorumWithoutData(t *testing.T) {
	leaderStatus := &NodeStatus{Cluster: "c1", Name: "n1", Role: "leader", Leader: "n1", DiskFull: "the disks of n2, n3 have no space"}
	answers := []*timed{{NodeStatus: leaderStatus}}
	leaderStatus.Members = []Member{{Name: "n1", Role: "voter"}}
	for _, name := range []string{"n2", "n3"} {
		leaderStatus.Members = append(leaderStatus.Members, Member{Name: name, Role: "voter"})
		answers = append(answers, &timed{NodeStatus: &NodeStatus{Name: name, Role: "follower", Leader: "n1", LogMissing: "gone"}})
	}
	s := aggregate(leaderStatus, answers)
	if s.Health != Unhealthy || !strings.Contains(s.Why, "'syncsh backup' before any node stops") || strings.Contains(s.Why, "space") {
		t.Errorf("%s: %s", s.Health, s.Why)
	}
}

// Voters that reach the leader but not each other can't replace it.
func TestToleratesNeedsConnections(t *testing.T) {
	for name, k := range map[string]struct {
		voters         int
		broken         [][2]int // from, to
		alarm          bool
		tolerates, now int
	}{
		"connected":                   {3, nil, false, 1, 1},
		"reconnecting":                {3, [][2]int{{1, 2}}, false, 1, 0},
		"blocked in one direction":    {3, [][2]int{{1, 2}}, true, 0, 0},
		"one link of five voters":     {5, [][2]int{{1, 2}}, true, 2, 2},
		"one reaches only the leader": {5, [][2]int{{4, 1}, {4, 2}, {4, 3}}, true, 1, 1},
	} {
		answers := make([]*timed, k.voters)
		for i := range answers {
			answers[i] = &timed{NodeStatus: &NodeStatus{Cluster: "c1", Role: "follower", Term: 7, Leader: "0"}}
			for _, id := range []string{"0", "1", "2", "3", "4"}[:k.voters] {
				answers[i].Members = append(answers[i].Members, Member{Name: id, ID: id, Role: "voter"})
			}
		}
		for _, link := range k.broken {
			answers[link[0]].Members[link[1]].Disconnected = true
			if k.alarm {
				answers[link[0]].Alarms = []Alarm{{Name: "member_unreachable"}}
			}
		}
		if s := aggregate(answers[0].NodeStatus, answers); s.Tolerates != k.tolerates || s.ToleratesNow != k.now {
			t.Errorf("%s: tolerates %d, and now %d; want %d and %d", name, s.Tolerates, s.ToleratesNow, k.tolerates, k.now)
		}
	}
}

// A member whose digest contradicts the others' is not healthy, even before it has noticed.
func TestStatusComparesDigests(t *testing.T) {
	members := []Member{{Name: "a", ID: "1", Role: "voter"}, {Name: "b", ID: "2", Role: "voter"}, {Name: "c", ID: "3", Role: "voter"}}
	for _, c := range []struct {
		digest    string
		index     uint64
		why       string
		tolerates int
	}{
		{"right", 10, "", 1},
		{"earlier", 9, "", 1},
		{"wrong", 10, "c has another digest than its peers", 0},
	} {
		var answers []*timed
		for _, m := range members {
			s := &NodeStatus{Name: m.Name, Cluster: "x", Role: "follower", Leader: "a", Term: 1, Members: members, Digest: "right", DigestIndex: 10}
			answers = append(answers, &timed{NodeStatus: s})
		}
		answers[0].Role = "leader"
		answers[2].Digest, answers[2].DigestIndex = c.digest, c.index
		if s := aggregate(answers[0].NodeStatus, answers); s.Why != c.why || s.Healthy != (c.why == "") || s.Tolerates != c.tolerates {
			t.Errorf("%s: %s (%s), tolerates %d", c.digest, s.Health, s.Why, s.Tolerates)
		}
	}
}
