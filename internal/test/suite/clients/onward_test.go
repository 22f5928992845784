//go:build unix

package clients

import (
	"bufio"
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

const onwardScript = `local Notes = object "notes"
function Notes:init() self.count = 0 end
function Notes.replicated:add() self.count = self.count + 1 end
function Notes.query:greeting() return self.count end`

const onwardWatches = `watch("notes.count", function(value) print("watch " .. value) end)
watch("notes:greeting()", function(value) print("live " .. value) end)`

// onwardStreams is the number of streams in TestStreamsNeverGoBack: three each in Go, Python and TypeScript,
// two in Lua, and one through the gateway.
const onwardStreams = 12

// All nodes crash, and one returns without a quorum, so that its stale reads serve an old snapshot. No mirror,
// live query or watch reports that state, in any client or through a gateway.
func TestStreamsNeverGoBack(t *testing.T) {
	clienttest.Require(t)
	c := nodetest.NewCluster(t, 3, clienttest.OptionalLogins(t)...)
	c.StartAll()
	c.AwaitHealthy(3)
	script := filepath.Join(c.Dir, "notes.lua")
	nodetest.WriteText(t, script, onwardScript)
	c.Syncsh("deploy", script, "-c", c.Connect())
	login := clienttest.GatewayLogin(t, c.Connect())
	for _, p := range c.Nodes {
		c.Syncsh("snapshot", "-c", p.Addr)
	}
	add := func() { c.Syncsh("call", "notes", "add", "--timeout", wiretest.Patience.String(), "-c", c.Connect()) }
	add()

	counts := &streamCounts{latest: map[string]int{}}
	counts.followInGo(t, c)
	go counts.followGateway(t, clienttest.StartGateway(t, login).Addr)
	dir, commands := clienttest.WriteClients(c, "onward", script)
	nodetest.WriteText(t, filepath.Join(dir, "onward.lua"), onwardWatches)
	commands = append(commands, []string{nodetest.Binary, "run", "--timeout", wiretest.Patience.String(), "onward.lua"})
	for _, p := range clienttest.StartPrograms(c, dir, commands) {
		go counts.followProgram(p)
	}
	counts.await(t, 1)

	for _, p := range c.Nodes {
		p.Kill()
	}
	c.Nodes[0].MustStart(t)
	alone := nodetest.Dial(t.Context(), t, client.Config{Addrs: []string{c.Nodes[0].Addr}, Mode: client.Stale, Timeout: wiretest.Patience})
	defer alone.Close()
	if got, err := alone.Get(t.Context(), "notes", "count"); got != int64(0) {
		t.Fatalf("a stale read got %v, %v; want the snapshot's 0", got, err)
	}
	time.Sleep(3 * time.Second) // every client retries at least once a second
	c.Nodes[1].MustStart(t)
	add()
	counts.await(t, 2)
}

// streamCounts has the last count that each stream has reported.
type streamCounts struct {
	mu     sync.Mutex
	latest map[string]int
	faults []string
}

func (s *streamCounts) record(stream string, value any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	count, err := strconv.Atoi(fmt.Sprint(value))
	if err != nil || count < s.latest[stream] {
		s.faults = append(s.faults, fmt.Sprintf("%s has reported %v after %d", stream, value, s.latest[stream]))
	}
	s.latest[stream] = count
}

// await waits until all streams have reported a count.
func (s *streamCounts) await(t *testing.T, want int) {
	t.Helper()
	reached := nodetest.PollUntil(wiretest.Patience, func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		n := 0
		for _, count := range s.latest {
			if count == want {
				n++
			}
		}
		return n == onwardStreams || len(s.faults) > 0
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	if !reached || len(s.faults) > 0 {
		t.Fatalf("got the counts %v and the faults %q, want %d streams at %d", s.latest, s.faults, onwardStreams, want)
	}
}

// followInGo uses a client whose reads are stale, which its streams must not be when they resume.
func (s *streamCounts) followInGo(t *testing.T, c *nodetest.Cluster) {
	ctx := t.Context()
	cl := nodetest.Dial(ctx, t, client.Config{Addrs: strings.Split(c.Connect(), ","), Mode: client.Stale, Timeout: wiretest.Patience})
	t.Cleanup(func() { cl.Close() })
	mirror, err := cl.Mirror(ctx, client.MirrorOptions{Object: "notes", Path: []any{"count"}, MaxStaleness: -1})
	nodetest.NoError(t, err)
	live, err := cl.Live(ctx, client.LiveOptions{Object: "notes", Method: "greeting", MaxStaleness: -1})
	nodetest.NoError(t, err)
	for stream, m := range map[string]*client.Mirror{"Go mirror": mirror, "Go live": live.Mirror} {
		go func() {
			for ctx.Err() == nil {
				changed := m.Changed()
				value, _ := m.Get(ctx) // nil is a fault
				s.record(stream, value)
				<-changed
			}
		}()
	}
	go func() {
		for e := range cl.Watch(ctx, client.WatchOptions{Object: "notes", Path: []any{"count"}}) {
			if e.Kind == client.WatchChanged {
				e.Value = e.Changes[0].Value
			}
			s.record("Go watch", e.Value)
		}
	}()
}

func (s *streamCounts) followProgram(p *clienttest.Program) {
	for p.Out.Scan() {
		kind, value, _ := strings.Cut(p.Out.Text(), " ")
		s.record(filepath.Base(p.Name)+" "+kind, value)
	}
}

// followGateway reconnects without Last-Event-ID, like a page that is reloaded.
func (s *streamCounts) followGateway(t *testing.T, addr string) {
	result := regexp.MustCompile(`"values":\[(\d+)\]`)
	for ctx := t.Context(); ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		req, _ := http.NewRequestWithContext(ctx, "GET", "http://"+addr+"/syncsh/v1/live/notes/greeting?timeout=1s", nil)
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			continue
		}
		for lines := bufio.NewScanner(res.Body); lines.Scan(); {
			for _, found := range result.FindAllStringSubmatch(lines.Text(), -1) {
				s.record("gateway", found[1])
			}
		}
		res.Body.Close()
	}
}
