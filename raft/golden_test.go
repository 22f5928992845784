package raft

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the transcripts in testdata")

// TestTranscripts runs the transcripts in testdata, which script a cluster step by step. A
// transcript is a series of blocks separated by empty lines. Each block has commands, then a line
// "----", then the expected output. Lines that start with # name the scenario under test. For the
// available commands, see the doc comment of transcriptCluster.runCommand.
func TestTranscripts(t *testing.T) {
	files, _ := filepath.Glob("testdata/*.txt")
	if len(files) == 0 {
		t.Fatal("no transcripts")
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			b, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			got := runTranscript(string(b))
			if *update {
				if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
			} else if got != string(b) {
				g, w := strings.Split(got, "\n"), strings.Split(string(b), "\n")
				for i := range g {
					if i >= len(w) || g[i] != w[i] {
						t.Fatalf("%s:%d: got\n%s\nwant\n%s", file, i+1, strings.Join(g[i:min(i+8, len(g))], "\n"), strings.Join(w[min(i, len(w)):min(i+8, len(w))], "\n"))
					}
				}
				t.Fatalf("%s: differs in length", file)
			}
		})
	}
}

// runTranscript runs the commands in a transcript. It returns the transcript with the expected
// output replaced by the actual output.
func runTranscript(transcript string) string {
	var b strings.Builder
	p := &transcriptCluster{}
	for block := range strings.SplitSeq(strings.TrimRight(transcript, "\n"), "\n\n") {
		commands, _, _ := strings.Cut(block, "\n----")
		b.WriteString(commands + "\n")
		played := false
		for line := range strings.SplitSeq(commands, "\n") {
			if line != "" && !strings.HasPrefix(line, "#") {
				p.runRecovering(line)
				played = true
			}
		}
		if played {
			b.WriteString("----\n" + p.out.String())
			p.out.Reset()
		}
		b.WriteString("\n")
	}
	return b.String()
}

// transcriptCluster is a simulated cluster in which nothing happens unless a command in a
// transcript causes it.
type transcriptCluster struct {
	out     strings.Builder
	members map[ID]*transcriptMember
	ids     []ID
	net     []Message
	cfg     Config
	boots   uint64 // counts the starts of members, so that each start gets a different seed
}

type transcriptMember struct {
	id               ID
	r                *Raft
	disk             diskImage
	diskCopy         diskImage
	saves            []Save
	slowDisk         bool // if set, saves become durable only on the transcript command "stored"
	written          LSN
	waiting          []Message
	receivedSnapshot *SnapshotMeta // a snapshot that is fully received but not yet installed
	readIDBase       ReadID
	state            State
	term             Term
}

func (p *transcriptCluster) printf(format string, args ...any) {
	fmt.Fprintf(&p.out, format+"\n", args...)
}

// runRecovering runs one line of a transcript. If Raft panics because an invariant is violated, it
// records the panic in the transcript's output.
func (p *transcriptCluster) runRecovering(line string) {
	defer func() {
		if x := recover(); x != nil {
			p.printf("panic: %v", x)
		}
	}()
	p.runCommand(line)
	for _, id := range p.ids {
		p.drain(p.members[id])
	}
}

func parseIDs(s string) (out []ID) {
	for f := range strings.SplitSeq(s, ",") {
		if n, err := strconv.Atoi(f); err == nil {
			out = append(out, ID(n))
		}
	}
	return out
}

func parseNumber(s string) uint64 {
	n, err := strconv.ParseUint(s, 10, 64)
	if err != nil {
		panic("not a number: " + s)
	}
	return n
}

// runCommand runs one line of a transcript. The first word is the command, and each argument is
// either positional or of the form name=value.
//
// The commands "cluster", "settle" and "message" are documented on startCluster, settle and
// deliverMessage. The commands that simulate time, the network and the disk are documented on
// runControl. The others are listed here. N is a member's ID, and IDS is a comma-separated list of
// IDs.
//
//	propose N DATA [span=K]  Propose an entry on N that occupies K indexes (1 by default).
//	config N add=IDS         Propose a configuration change on N that adds learners.
//	config N observe=IDS     Propose to add observers.
//	config N vote=IDS        Propose to add voters.
//	config N promote=IDS     Propose to promote members to voters.
//	config N remove=IDS      Propose to remove members. A change may combine these arguments.
//	read N [again]           Request a read on N, or two reads if "again" is given.
//	lease N                  Request a read on N that the leader may serve from its lease.
//	transfer N TO            Transfer leadership from N to member TO. If TO is 0, N chooses.
//	lost N PEER              Tell N that its connection to member PEER has broken.
//	restart N [lose=K]       Restart N from its disk, without the last K entries of its log.
//	restart N untrusted      Restart N, and tell it that it may have lost entries.
//	copy N                   Keep a copy of N's disk.
//	revert N                 Restart N from that copy.
//	snapshot N               Take a snapshot on N and compact its log.
//	install N [fail]         Install the snapshot that N has received, or fail to install it.
func (p *transcriptCluster) runCommand(line string) {
	words := strings.Fields(line)
	arg := map[string]string{}
	pos := []string{}
	for _, w := range words[1:] {
		k, v, named := strings.Cut(w, "=")
		if named {
			arg[k] = strings.TrimPrefix(arg[k]+";"+v, ";")
		} else {
			pos = append(pos, w)
		}
	}
	switch words[0] {
	case "cluster":
		p.startCluster(arg)
		return
	case "settle":
		p.settle()
		return
	case "message":
		p.deliverMessage(pos, arg)
		return
	}
	a := p.members[ID(parseNumber(pos[0]))]
	rest := pos[1:]
	if p.runControl(words[0], a, rest) {
		return
	}
	var err error
	switch words[0] {
	case "propose":
		span := uint64(1)
		if s := arg["span"]; s != "" {
			span = parseNumber(s)
		}
		_, _, _, err = a.r.Propose([]byte(rest[0]), uint32(span))
	case "config":
		var c ConfigChange
		for _, id := range parseIDs(arg["add"]) {
			c.Add = append(c.Add, Member{ID: id, Role: Learner})
		}
		for _, id := range parseIDs(arg["observe"]) {
			c.Add = append(c.Add, Member{ID: id, Role: Observer})
		}
		for _, id := range parseIDs(arg["vote"]) {
			c.Add = append(c.Add, Member{ID: id, Role: Voter})
		}
		c.Promote, c.Remove = parseIDs(arg["promote"]), parseIDs(arg["remove"])
		_, _, err = a.r.ProposeConfig(c)
	case "read":
		for n := len(rest); n >= 0; n-- { // the command "read 1 again" requests two reads at once
			p.printf("%d asks for read %d", a.id, a.r.Read()-a.readIDBase)
		}
	case "lease":
		p.printf("%d asks for read %d, a lease will do", a.id, a.r.ReadByLease()-a.readIDBase)
	case "transfer":
		err = a.r.Transfer(ID(parseNumber(rest[0])))
	case "lost":
		a.r.LostPeer(ID(parseNumber(rest[0])))
	case "restart":
		for k := 0; arg["lose"] != "" && k < int(parseNumber(arg["lose"])); k++ {
			a.disk.entries = a.disk.entries[:len(a.disk.entries)-1]
		}
		p.boot(a, slices.Contains(rest, "untrusted"))
	case "copy":
		a.diskCopy = a.disk
		a.diskCopy.entries = slices.Clone(a.disk.entries)
	case "revert":
		a.disk = a.diskCopy
		p.boot(a, false)
	case "snapshot":
		c, t, _ := a.r.ConfigAt(a.r.applied)
		a.disk.snapshot = SnapshotMeta{Index: a.r.applied, Term: t, Config: c, Bytes: 40}
		a.r.Compact(a.disk.snapshot)
	case "install":
		if len(rest) > 0 {
			err = errors.New("damaged")
		} else {
			a.disk.snapshot = *a.receivedSnapshot
		}
		a.r.SnapshotInstalled(*a.receivedSnapshot, err)
		err = nil
	default:
		panic("unknown command " + line)
	}
	if err != nil {
		p.printf("%d: %v", a.id, err)
	}
}

// runControl runs the transcript commands that simulate time, the network and the disk, and those
// that inspect a member. It reports whether it recognized the command. N is a member's ID.
//
//	campaign N          Make N's election timer expire.
//	tick N [K]          Advance N by K ticks (1 by default).
//	time N MS           Set the clock that N uses for leases to MS milliseconds.
//	round-trip N TICKS  Set N's round-trip time to the farthest voter.
//	deliver N [K]       Deliver the K oldest messages addressed to N (all by default).
//	drop N [K]          Discard the K oldest messages addressed to N (all by default).
//	repeat N            Deliver the oldest message addressed to N, and keep it in the network.
//	late N              Deliver the newest message addressed to N, ahead of the older ones.
//	slow N              Stop making N's saves durable until the command "stored".
//	stored N            Make N's pending saves durable.
//	refetch N           Tell N that its state is corrupt, so that it requests a snapshot.
//	status N            Print N's status.
//	log N               Print N's log entries.
func (p *transcriptCluster) runControl(command string, a *transcriptMember, args []string) bool {
	count := func(fallback int) int {
		if len(args) > 0 {
			return int(parseNumber(args[0]))
		}
		return fallback
	}
	switch command {
	case "campaign":
		a.r.elapsed = a.r.timeout
		a.r.Tick()
	case "tick":
		for range count(1) {
			a.r.Tick()
		}
	case "deliver", "drop", "repeat":
		for n := count(len(p.net)); n > 0; n-- {
			i := slices.IndexFunc(p.net, func(m Message) bool { return m.To == a.id })
			if i < 0 {
				break
			}
			m := p.net[i]
			if command != "repeat" {
				p.net = slices.Delete(p.net, i, i+1)
			}
			if command != "drop" {
				p.step(m)
			}
			if command == "repeat" {
				break
			}
		}
	case "late":
		for i := len(p.net) - 1; i >= 0; i-- {
			if m := p.net[i]; m.To == a.id {
				p.net = slices.Delete(p.net, i, i+1)
				p.step(m)
				break
			}
		}
	case "time":
		for _, ms := range args {
			a.r.SetTime(parseNumber(ms))
		}
	case "round-trip":
		a.r.SetRoundTrip(count(0))
	case "refetch":
		a.r.Refetch()
		p.printf("%d wants a snapshot from %d on", a.id, a.r.refetch)
	case "slow":
		a.slowDisk = true
	case "stored":
		a.slowDisk = false
		p.store(a)
	case "status":
		s := a.r.Status()
		p.printf("%d %v term=%d vote=%d leader=%d commit=%d applied=%d log=%d..%d untrusted=%v {%v}", a.id, s.State, s.Term, s.Vote, s.Leader,
			s.Commit, s.Applied, s.FirstIndex, s.LastIndex, s.Untrusted, s.Config)
		for _, f := range s.Followers {
			p.printf("  %d %v match=%d next=%d inflight=%d alive=%v", f.ID, f.State, f.Match, f.Next, f.Inflight, f.Alive)
		}
		if i := a.r.SnapshotWanted(); i != 0 {
			p.printf("  a snapshot from %d on is wanted", i)
		}
	case "log":
		for _, e := range a.r.log.entries {
			p.printf("  %v", e)
		}
	default:
		return false
	}
	return true
}

// startCluster implements the transcript command "cluster", which starts a new cluster. For
// example:
//
//	cluster voters=1,2,3 learners=4 append-bytes=100
//
// The arguments voters, learners, observers, outgoing and removed list the IDs in the initial
// configuration. The argument fresh lists members that start with an empty disk. The remaining
// arguments override the Config fields that they are mapped to below.
func (p *transcriptCluster) startCluster(arg map[string]string) {
	p.out.Reset()
	p.members, p.ids, p.net, p.boots = map[ID]*transcriptMember{}, nil, nil, 0
	p.cfg = Config{CompactKeepEntries: 1, CompactKeepBytes: 1, CompactRetainBytes: 1, SnapshotChunkBytes: 16, SnapshotChunksInflightMax: 2}
	for k, to := range map[string]*uint64{"append-bytes": &p.cfg.AppendBytesMax, "uncommitted-bytes": &p.cfg.UncommittedBytesMax,
		"entry-bytes": &p.cfg.EntryBytesMax, "inflight-bytes": &p.cfg.InflightBytesMax, "hold-bytes": &p.cfg.CompactRetainBytes, "promise": &p.cfg.PromiseMs, "lease": &p.cfg.LeaseMs} {
		if arg[k] != "" {
			*to = parseNumber(arg[k])
		}
	}
	for k, to := range map[string]*int{"inflight": &p.cfg.InflightMessagesMax, "heartbeat": &p.cfg.HeartbeatTicks} {
		if arg[k] != "" {
			*to = int(parseNumber(arg[k]))
		}
	}
	var c Configuration
	for _, part := range []struct {
		name string
		role Role
	}{{"voters", Voter}, {"learners", Learner}, {"observers", Observer}} {
		for _, id := range parseIDs(arg[part.name]) {
			c.Members = append(c.Members, Member{ID: id, Role: part.role})
		}
	}
	slices.SortFunc(c.Members, func(a, b Member) int { return int(a.ID) - int(b.ID) })
	c.Outgoing = parseIDs(arg["outgoing"])
	c.Removed = parseIDs(arg["removed"])
	for _, m := range c.Members {
		a := &transcriptMember{id: m.ID, disk: diskImage{hs: HardState{Term: 1, Commit: 1}, entries: []Entry{Bootstrap(c)}}}
		p.members[m.ID] = a
	}
	for _, id := range parseIDs(arg["fresh"]) {
		p.members[id] = &transcriptMember{id: id}
	}
	for id := range p.members {
		p.ids = append(p.ids, id)
	}
	slices.Sort(p.ids)
	for _, id := range p.ids {
		p.boot(p.members[id], false)
	}
}

func (p *transcriptCluster) boot(a *transcriptMember, untrusted bool) {
	cfg := p.cfg
	p.boots++
	cfg.ID, cfg.Seed = a.id, p.boots
	r, err := New(cfg, Initial{HardState: a.disk.hs, Snapshot: a.disk.snapshot, Entries: a.disk.entries, Applied: a.disk.snapshot.Index, Untrusted: untrusted})
	if err != nil {
		p.printf("%d does not start: %v", a.id, err)
		return
	}
	a.r, a.saves, a.written, a.waiting, a.receivedSnapshot, a.slowDisk, a.readIDBase = r, nil, 0, nil, nil, false, r.lastRead
	a.state, a.term = Follower, r.Term()
}

func (p *transcriptCluster) step(m Message) {
	a := p.members[m.To]
	if err := a.r.Step(m); err != nil {
		p.printf("%d: %v", a.id, err)
	}
	p.drain(a)
}

func (p *transcriptCluster) store(a *transcriptMember) {
	for _, s := range a.saves {
		a.disk.write(s)
		a.written = s.LSN
	}
	a.saves = nil
	a.r.Stored(a.written)
	a.waiting = slices.DeleteFunc(a.waiting, func(m Message) bool {
		if m.After > a.written {
			return false
		}
		p.net = append(p.net, m)
		return true
	})
	p.drain(a)
}

// settle implements the transcript command "settle". It delivers messages until none are left, and
// prints only the final state of each member.
func (p *transcriptCluster) settle() {
	outputLen := p.out.Len()
	for range 1000 {
		for _, id := range p.ids {
			p.drain(p.members[id])
		}
		if len(p.net) == 0 {
			break
		}
		m := p.net[0]
		p.net = p.net[1:]
		p.step(m)
	}
	all := p.out.String()
	p.out.Reset()
	p.out.WriteString(all[:outputLen])
	for _, id := range p.ids {
		r := p.members[id].r
		p.printf("%d %v term=%d leader=%d commit=%d last=%d", id, r.State(), r.Term(), r.Leader(), r.Commit(), r.log.last())
	}
}

// drain processes all of a member's pending Outputs, and prints them to the transcript.
func (p *transcriptCluster) drain(a *transcriptMember) {
	for a.r.HasOutput() {
		out := a.r.Output()
		if a.r.State() != a.state || a.r.Term() != a.term {
			p.printf("%d %v -> %v term=%d", a.id, a.state, a.r.State(), a.r.Term())
			a.state, a.term = a.r.State(), a.r.Term()
		}
		if s := out.Save; !s.Empty() {
			p.printf("%d saves %s", a.id, describeSave(s))
			a.saves = append(a.saves, s)
		}
		for _, m := range out.Messages {
			if m.Snapshot != nil {
				c := *m.Snapshot
				c.Data = make([]byte, c.Length)
				m.Snapshot = &c
			}
			a.waiting = append(a.waiting, m)
			// Each member numbers its reads from a random base. Subtract the base, so that the
			// transcript shows small, stable IDs.
			switch m.Kind {
			case MsgRead:
				m.Round -= uint64(a.readIDBase)
			case MsgReadReply:
				m.Round -= uint64(p.members[m.To].readIDBase)
			}
			p.printf("%v", m)
		}
		for _, e := range out.Committed {
			p.printf("%d applies %v", a.id, e)
			a.r.Applied(e.Index)
		}
		for _, rs := range out.Reads {
			p.printf("%d answers read %d at %d", a.id, rs.ID-a.readIDBase, rs.Index)
		}
		for _, id := range out.LostReads {
			p.printf("%d lost read %d", a.id, id-a.readIDBase)
		}
		if out.DropSnapshot {
			p.printf("%d drops the snapshot under way", a.id)
		}
		for _, c := range out.Chunks {
			p.printf("%d stores snapshot %d bytes %d..%d", a.id, c.Meta.Index, c.Offset, c.Offset+uint64(c.Length))
			if c.Offset+uint64(c.Length) == c.Meta.Bytes {
				meta := c.Meta
				a.receivedSnapshot = &meta
			}
		}
		if out.Compacted != 0 {
			p.printf("%d drops the log up to %d", a.id, out.Compacted)
			a.disk.dropTo(out.Compacted)
		}
		for _, n := range out.Notes {
			p.printf("%d notes: %s", a.id, n)
		}
		for _, alarm := range out.Alarms {
			p.printf("%d alarm: %v", a.id, alarm)
		}
		if !a.slowDisk {
			p.store(a)
		} else {
			p.sendReadyMessages(a)
		}
	}
}

// sendReadyMessages sends the member's waiting messages, except those that depend on a save that is
// not yet durable.
func (p *transcriptCluster) sendReadyMessages(a *transcriptMember) {
	a.waiting = slices.DeleteFunc(a.waiting, func(m Message) bool {
		if m.After > a.written {
			return false
		}
		p.net = append(p.net, m)
		return true
	})
}

func describeSave(s Save) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d:", s.LSN)
	if h := s.HardState; h != nil {
		fmt.Fprintf(&b, " term=%d vote=%d commit=%d", h.Term, h.Vote, h.Commit)
	}
	if s.Reset != nil {
		fmt.Fprintf(&b, " reset=%d/%d", s.Reset.Index, s.Reset.Term)
	}
	if s.Truncate {
		fmt.Fprintf(&b, " truncate=%d", s.TruncateTo)
	}
	for _, e := range s.Entries {
		fmt.Fprintf(&b, " [%v]", e)
	}
	return b.String()
}

// deliverMessage implements the transcript command "message", which builds a message and delivers
// it at once. For example:
//
//	message Append from=1 to=2 term=2 log=1/1 commit=1 entry=2/2/1/a
//
// The first argument is the kind of message. The arguments from, to, term, commit, round, stream
// and sent set the Message fields of the same names, and the words "reject" and "transfer" set
// those flags. The values of log and hint have the form index/term. Each entry argument adds one
// entry, given as index/term/span/data. An entry may cover several consecutive log indexes: span is
// their number, and index is the last of them.
func (p *transcriptCluster) deliverMessage(pos []string, arg map[string]string) {
	m := Message{Kind: MessageKind(slices.Index(kindNames[:], pos[0]))}
	m.Reject, m.Transfer = slices.Contains(pos, "reject"), slices.Contains(pos, "transfer")
	parseIndexAndTerm := func(s string) (uint64, uint64, []string) {
		f := strings.Split(s, "/")
		return parseNumber(f[0]), parseNumber(f[1]), f[2:]
	}
	for k, v := range arg {
		switch k {
		case "from":
			m.From = ID(parseNumber(v))
		case "to":
			m.To = ID(parseNumber(v))
		case "term":
			m.Term = Term(parseNumber(v))
		case "commit":
			m.Commit = Index(parseNumber(v))
		case "round":
			m.Round = parseNumber(v)
		case "stream":
			m.Stream = parseNumber(v)
		case "sent":
			m.Sent = parseNumber(v)
		case "log":
			i, t, _ := parseIndexAndTerm(v)
			m.LogIndex, m.LogTerm = Index(i), Term(t)
		case "hint":
			i, t, _ := parseIndexAndTerm(v)
			m.Hint, m.HintTerm = Index(i), Term(t)
		case "chunk": // the value has the form index/term/offset/length
			i, t, f := parseIndexAndTerm(v)
			m.Snapshot = &SnapshotChunk{Meta: SnapshotMeta{Index: Index(i), Term: Term(t), Bytes: 40, Config: Configuration{Members: []Member{{ID: 1, Role: Voter}}}},
				Offset: parseNumber(f[0]), Length: uint32(parseNumber(f[1]))}
			m.Snapshot.Data = make([]byte, m.Snapshot.Length)
		case "entry":
			for e := range strings.SplitSeq(v, ";") {
				i, t, f := parseIndexAndTerm(e)
				m.Entries = append(m.Entries, Entry{Index: Index(i), Term: Term(t), Span: uint32(parseNumber(f[0])), Kind: EntryBatch, Data: []byte(f[1])})
			}
		}
	}
	if m.Snapshot != nil {
		if c := p.members[m.To].r.Configuration(); len(c.Members) > 0 {
			m.Snapshot.Meta.Config = c
		}
	}
	p.step(m)
}
