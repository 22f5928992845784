package web

import (
	"context"
	"fmt"
	"net"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/memnet"
)

const gatewayRoundTrip = 100 * time.Millisecond

// newDistantGateway returns a gateway that is gatewayRoundTrip from its cluster, in virtual time.
func newDistantGateway(t *testing.T) *Gateway {
	nodes := cluster.Start(t, 1, nil)
	nodes.AwaitHealthy()
	memnet.Of(t).Delay(func(memnet.Packet) time.Duration { return gatewayRoundTrip / 2 })
	return newBigGateway(t, nodes.Dial(client.Config{}))
}

// newBigGateway returns a gateway that serves bigScript through c.
func newBigGateway(t *testing.T, c *client.Client) *Gateway {
	cluster.Deploy(t, c, "big.lua", bigScript)
	g := NewGateway(c, Public{Queries: []string{"big.get"}, Caller: "nobody:"})
	t.Cleanup(g.EndStreams)
	queryBatch{visitor: "ann", lines: 1}.expectAll(t, g) // caches the methods
	return g
}

// A queryBatch is a request whose lines each return size bytes.
type queryBatch struct {
	visitor     string // empty for an anonymous caller
	lines, size int
	readAfter   time.Duration
}

// send returns the number of lines that have succeeded.
func (b queryBatch) send(g *Gateway) int {
	body := strings.Repeat(fmt.Sprintf(`["big","get",%d]`+"\n", b.size), b.lines)
	r := httptest.NewRequest("POST", "/v1/calls", strings.NewReader(body))
	r.Header.Set("Visitor", b.visitor)
	w := lateReader{httptest.NewRecorder(), time.Now().Add(b.readAfter)}
	g.serveByHeader(w, r)
	return strings.Count(w.Body.String(), `{"values"`)
}

// expectAll requires that every line succeeds, and returns how long the request took.
func (b queryBatch) expectAll(t *testing.T, g *Gateway) time.Duration {
	t.Helper()
	began := time.Now()
	if got := b.send(g); got != b.lines {
		t.Errorf("%+v: only %d lines have succeeded", b, got)
	}
	return time.Since(began)
}

// lateReader is the response of a client that reads nothing before a given time.
type lateReader struct {
	*httptest.ResponseRecorder
	from time.Time
}

func (w lateReader) Write(p []byte) (int, error) {
	time.Sleep(time.Until(w.from))
	return w.ResponseRecorder.Write(p)
}

func TestDistantGatewayServesManySmallQueries(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newDistantGateway(t)
		for _, visitor := range []string{"ann", ""} {
			if took := (queryBatch{visitor: visitor, lines: 1000}).expectAll(t, g); took > 20*gatewayRoundTrip {
				t.Errorf("1,000 queries of %q took %v, want at most 20 round trips", visitor, took)
			}
		}
	})
}

// slowLink is a connection that receives 1 MB/s.
type slowLink struct{ net.Conn }

func (l slowLink) Read(b []byte) (int, error) {
	n, err := l.Conn.Read(b)
	time.Sleep(time.Duration(n) * time.Microsecond)
	return n, err
}

// All results share one connection. Bob waits for only a few of somebody else's, who still gets the
// whole bandwidth.
func TestVisitorsShareASlowLink(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const lines, size, perResult = 20, 100_000, 100 * time.Millisecond
		nodes := cluster.Start(t, 1, nil)
		nodes.AwaitHealthy()
		t.Cleanup(func() { time.Sleep(time.Second) }) // for the link's last read
		g := newBigGateway(t, nodes.Dial(client.Config{Dial: func(ctx context.Context, _ string) (net.Conn, error) {
			conn, err := nodes.Nodes[0].Dial(ctx) // memnet would buffer the whole burst
			return slowLink{conn}, err
		}}))
		for _, visitor := range []string{"ann", ""} {
			var burst sync.WaitGroup
			burst.Go(func() {
				if took := (queryBatch{visitor: visitor, lines: lines, size: size}).expectAll(t, g); took > (lines+2)*perResult {
					t.Errorf("the burst of %q took %v, but the link needs only %v", visitor, took, lines*perResult)
				}
			})
			time.Sleep(perResult)
			for range 3 {
				if took := (queryBatch{visitor: "bob", lines: 1}).expectAll(t, g); took > 4*perResult {
					t.Errorf("beside the burst of %q, bob waited %v, want at most %v", visitor, took, 4*perResult)
				}
			}
			burst.Wait()
		}
	})
}

// The timeout limits the wait for the cluster, and not the wait for a client that reads slowly.
func TestDistantGatewayWaitsForSlowReaders(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const late = client.DefaultTimeout + time.Second
		g := newDistantGateway(t)
		for _, after := range []time.Duration{client.DefaultTimeout - time.Millisecond, late} {
			queryBatch{visitor: "ann", lines: 3 * shareLines, size: 1000, readAfter: after}.expectAll(t, g)
		}

		// With a full share, large results are fetched again one by one, which outlasts the timeout too.
		g.shareOf("ann").add(unreadBytes, shareLimits[unreadBytes].visitor)
		g.server.Timeout = time.Second
		large := queryBatch{visitor: "ann", lines: 15, size: largeBytes, readAfter: late}
		large.expectAll(t, g)

		// If the cluster fails meanwhile, they don't each wait for it.
		large.readAfter = 0
		time.AfterFunc(time.Second, func() { memnet.Of(t).Drop(func(memnet.Packet) bool { return true }) })
		began := time.Now()
		if got := large.send(g); got == large.lines || time.Since(began) > 5*time.Second {
			t.Errorf("without a cluster: %d results after %v, want a failure within 5s", got, time.Since(began))
		}
		memnet.Of(t).Drop(nil)
	})
}
