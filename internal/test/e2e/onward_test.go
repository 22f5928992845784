//go:build unix

package e2e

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
	"github.com/syncsh/syncsh/internal/test/nodetest"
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
	needClients(t)
	c := newCluster(t, 3, optionalLogins(t)...)
	c.startAll()
	c.awaitHealthy(3)
	script := filepath.Join(c.dir, "notes.lua")
	writeText(t, script, onwardScript)
	c.syncsh("deploy", script, "-c", c.connect())
	login := gatewayLogin(t, c.connect())
	for _, p := range c.nodes {
		c.syncsh("snapshot", "-c", p.addr)
	}
	add := func() { c.syncsh("call", "notes", "add", "--timeout", patience.String(), "-c", c.connect()) }
	add()

	counts := &streamCounts{latest: map[string]int{}}
	counts.followInGo(t, c)
	go counts.followGateway(t, startGateway(t, login).addr)
	dir, commands := c.writeClients("onward", script)
	writeText(t, filepath.Join(dir, "onward.lua"), onwardWatches)
	commands = append(commands, []string{binary, "run", "--timeout", patience.String(), "onward.lua"})
	for _, p := range c.startPrograms(dir, commands) {
		go counts.followProgram(p)
	}
	counts.await(t, 1)

	for _, p := range c.nodes {
		p.Kill()
	}
	c.nodes[0].start(t)
	alone := nodetest.Dial(t.Context(), t, client.Config{Addrs: []string{c.nodes[0].addr}, Mode: client.Stale, Timeout: patience})
	defer alone.Close()
	if got, err := alone.Get(t.Context(), "notes", "count"); got != int64(0) {
		t.Fatalf("a stale read got %v, %v; want the snapshot's 0", got, err)
	}
	time.Sleep(3 * time.Second) // every client retries at least once a second
	c.nodes[1].start(t)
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
	reached := pollUntil(patience, func() bool {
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
func (s *streamCounts) followInGo(t *testing.T, c *cluster) {
	ctx := t.Context()
	cl := nodetest.Dial(ctx, t, client.Config{Addrs: strings.Split(c.connect(), ","), Mode: client.Stale, Timeout: patience})
	t.Cleanup(func() { cl.Close() })
	mirror, err := cl.Mirror(ctx, client.MirrorOptions{Object: "notes", Path: []any{"count"}, MaxStaleness: -1})
	noError(t, err)
	live, err := cl.Live(ctx, client.LiveOptions{Object: "notes", Method: "greeting", MaxStaleness: -1})
	noError(t, err)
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

func (s *streamCounts) followProgram(p *program) {
	for p.out.Scan() {
		kind, value, _ := strings.Cut(p.out.Text(), " ")
		s.record(filepath.Base(p.name)+" "+kind, value)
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
