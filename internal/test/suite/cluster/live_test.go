package cluster

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

const shelfScript = `local S = object "shelf"
function S:init() self.rows = {} end
function S.replicated:add(bytes) self.rows[#self.rows + 1] = ("x"):rep(bytes) end
function S.replicated:remove() self.rows[#self.rows] = nil end
function S.query:count() return #self.rows end
function S.query:joined() return table.concat(self.rows) end`

// startShelf starts a single node, deploys the object "shelf", and returns a client of the node.
func startShelf(t *testing.T) (*nodetest.Cluster, *client.Client) {
	c := nodetest.NewCluster(t, 1)
	c.StartAll()
	cl := c.Dial(t.Context())
	t.Cleanup(func() { cl.Close() })
	if _, _, err := cl.Deploy(t.Context(), []client.Script{{Name: "shelf.lua", Source: shelfScript}}); err != nil {
		t.Fatal(err)
	}
	return c, cl
}

func callShelf(t *testing.T, cl *client.Client, method string, args ...any) {
	t.Helper()
	if _, err := cl.Call(t.Context(), "shelf", method, args...); err != nil {
		t.Fatal(err)
	}
}

// openShelfQuery opens a live query without a staleness limit, so that an outdated result is
// returned to the test instead of being hidden by a "stale" error.
func openShelfQuery(t *testing.T, cl *client.Client, method string) *client.Live {
	t.Helper()
	l, err := cl.Live(t.Context(), client.LiveOptions{Object: "shelf", Method: method, MaxStaleness: -1})
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// openCountWithShortTimeout opens the live query shelf:count() through a new client. The client has
// a short timeout, so that it gives up quickly once it cannot find its cluster. On a busy host,
// opening the query may itself time out, so this function retries.
func openCountWithShortTimeout(t *testing.T, addrs ...string) *client.Live {
	t.Helper()
	cl := nodetest.Dial(t.Context(), t, client.Config{Addrs: addrs, Timeout: time.Second / 2})
	t.Cleanup(func() { cl.Close() })
	for deadline := time.Now().Add(wiretest.Patience); ; {
		l, err := cl.Live(t.Context(), client.LiveOptions{Object: "shelf", Method: "count", MaxStaleness: -1})
		if err == nil {
			return l
		}
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
}

func checkShelfResult(t *testing.T, l *client.Live, want any) {
	t.Helper()
	if got, err := l.Get(t.Context()); got != want || err != nil {
		t.Fatalf("got %.40s, %v; want %.40s", fmt.Sprint(got), err, fmt.Sprint(want))
	}
}

// The state has filled its quota, so calls that add data fail. Live queries store nothing in the
// state, so they must still open and follow the calls that succeed. That includes a query that
// builds a large temporary string. The effects of a rejected call must never appear in a result.
func TestLiveQueryAtAFullQuota(t *testing.T) {
	const rowBytes, rows = 10_000, 5
	_, cl := startShelf(t)
	before := openShelfQuery(t, cl, "count")
	for range rows {
		callShelf(t, cl, "add", rowBytes)
	}
	// The rows and their overhead exceed this quota, even after one row has been removed.
	if err := cl.SetSetting(t.Context(), "state_bytes", (rows-1)*rowBytes); err != nil {
		t.Fatal(err)
	}
	if _, err := cl.Call(t.Context(), "shelf", "add", 1); !strings.Contains(fmt.Sprint(err), "state_bytes") {
		t.Fatalf("a call that adds a row got %v, want an error about the quota", err)
	}
	after := openShelfQuery(t, cl, "joined")
	checkShelfResult(t, before, int64(rows))
	checkShelfResult(t, after, strings.Repeat("x", rows*rowBytes))

	callShelf(t, cl, "remove")
	checkShelfResult(t, before, int64(rows-1))
	checkShelfResult(t, after, strings.Repeat("x", (rows-1)*rowBytes))
}

// A cluster is restored from an older backup, at the same address, while a live query is open. The
// live query holds a result that the restore has undone. A live query promises never to go
// backwards, so it must end with an error instead of keeping that result or showing the older one.
// An HTTP client that resumes its stream must get an error too. A new client must get the restored
// result.
func TestLiveQueryAcrossARestore(t *testing.T) {
	c, cl := startShelf(t)
	p, backup := c.Nodes[0], filepath.Join(c.Dir, "shelf.snap")
	callShelf(t, cl, "add", 1)
	c.Syncsh("backup", backup, "-c", p.Addr)
	callShelf(t, cl, "add", 1)
	old := map[string]*client.Live{
		"one address": openCountWithShortTimeout(t, p.Addr),
		// A restored cluster begins with a single node, so the addresses of the old cluster's other
		// nodes are usually dead.
		"a dead address too": openCountWithShortTimeout(t, p.Addr, wiretest.Addrs(t, 1)[0]),
	}
	changed := map[string]<-chan struct{}{}
	var index uint64
	for name, l := range old {
		checkShelfResult(t, l, int64(2))
		_, index, _ = l.GetWithIndex(t.Context())
		changed[name] = l.Changed()
	}
	oldCluster := c.AwaitHealthy(1).Cluster

	p.Kill()
	data := filepath.Join(c.Dir, "restored")
	c.Syncsh("restore", backup, "--data", data, "--name", p.Name, "--addr", p.Addr)
	p.Args = []string{"node", "--name", p.Name, "--addr", p.Addr, "--data", data}
	p.MustStart(t)

	restored := c.Dial(t.Context())
	defer restored.Close()
	fresh := openShelfQuery(t, restored, "count")
	checkShelfResult(t, fresh, int64(1))
	callShelf(t, restored, "remove")
	checkShelfResult(t, fresh, int64(0))

	for name, l := range old {
		select {
		case <-changed[name]:
		case <-time.After(wiretest.Patience):
		}
		if got, err := l.Get(t.Context()); !errors.Is(err, client.ErrOtherCluster) || client.CodeOf(err) != client.CodeDenied {
			t.Errorf("%s: the old live query returned %v, %v; want ErrOtherCluster", name, got, err)
		}
	}

	req, _ := http.NewRequestWithContext(t.Context(), "GET", "http://"+p.Addr+"/v1/live/shelf/count", nil)
	req.Header.Set("Last-Event-ID", fmt.Sprint(oldCluster, ".", index))
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusNotFound {
		t.Fatalf("resuming over HTTP got status %d, want 404", res.StatusCode)
	}
	if body, _ := io.ReadAll(res.Body); !strings.Contains(string(body), "restored") {
		t.Errorf("the HTTP error does not mention the restore: %s", body)
	}
}
