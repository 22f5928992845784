package cluster

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// A deafConn loses what it receives while its client is partitioned.
type deafConn struct {
	net.Conn
	partitioned *atomic.Bool
}

func (c deafConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.partitioned.Load() {
		return 0, clienttest.ErrPartitioned
	}
	return n, err
}

// A call runs, but its response is lost. The client then reaches no node until the leader has
// failed and the session has expired. That call must end with an unknown outcome instead of running
// again, and one that was never sent must move to a new session. Over HTTP, a key of an expired
// session must have no effect.
func TestSessionExpiresDuringFailover(t *testing.T) {
	c := nodetest.NewCluster(t, 3)
	c.StartAll()
	c.Syncsh("status", "--wait", "60s", "--tolerates", "1", "-c", c.Connect())
	c.Syncsh("deploy", "counter", "-c", c.Connect())
	var partitioned atomic.Bool
	var refused atomic.Int32
	cl := nodetest.Dial(t.Context(), t, client.Config{Addrs: strings.Split(c.Connect(), ","), Timeout: wiretest.Patience, Dial: func(ctx context.Context, addr string) (net.Conn, error) {
		if partitioned.Load() {
			refused.Add(1)
			return nil, clienttest.ErrPartitioned
		}
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
		return deafConn{conn, &partitioned}, err
	}})
	defer cl.Close()
	inc := func(by int) <-chan error {
		ended := make(chan error, 1)
		go func() {
			_, err := cl.Call(t.Context(), "counter", "inc", by)
			ended <- err
		}()
		return ended
	}
	if err := <-inc(0); err != nil { // opens the session
		t.Fatal(err)
	}
	leader := c.Node(c.AwaitHealthy(3).Leader)
	survivor := c.Nodes[0]
	if survivor == leader {
		survivor = c.Nodes[1]
	}
	post := func(path, body string, key ...string) (response clienttest.HTTPResponse) {
		c.Await("a response to "+path, func() bool {
			response = clienttest.HTTPUser{Client: http.DefaultClient}.Send(t.Context(), "POST", "http://"+survivor.Addr+path, body, key...)
			return response.Status != 0 && response.Status < http.StatusInternalServerError
		})
		return response
	}
	var opened struct{ Session uint64 }
	if err := post("/v1/session", "").Decode(&opened); err != nil {
		t.Fatal(err)
	}

	partitioned.Store(true)
	sent := inc(1)
	c.Await("the call to run, and its connection to fail", func() bool { return c.Counter() == 1 && refused.Load() > 0 })
	unsent := inc(10)
	c.Syncsh("settings", "session_ttl", "1", "-c", c.Connect())
	leader.Kill()
	c.AwaitHealthy(2)
	time.Sleep(3 * time.Second) // the log clock counts a session's idle time in whole seconds
	response := post("/v1/call/counter/inc", "[100]", fmt.Sprint(opened.Session, ".1"))
	if !strings.Contains(response.Body, `"code":"session"`) {
		t.Errorf("the request in an expired session got %+v, want the code session", response)
	}

	partitioned.Store(false)
	if err := <-sent; client.CodeOf(err) != client.CodeTimeout {
		t.Errorf("the call that had run returned %v, want timeout", err)
	}
	if err := <-unsent; err != nil {
		t.Errorf("the unsent call returned %v", err)
	}
	if got := c.Counter(); got != 11 {
		t.Errorf("the counter is %d, want 11", got)
	}
}
