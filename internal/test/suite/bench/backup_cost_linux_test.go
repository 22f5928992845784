package bench

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/backup/s3/s3test"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

const (
	// backupPhase is long enough for one merge of the pieces, which follows 50 uploads.
	backupPhase = 55 * time.Second
	// s3RoundTrip is added to each request.
	s3RoundTrip = 30 * time.Millisecond
)

// TestBackupCost reports how long a call takes from its acknowledgement to the destination, the requests that this
// takes, and the CPU that --backup-to adds to pipelined writes.
func TestBackupCost(t *testing.T) {
	effort.OnRequest(t)
	c := nodetest.NewCluster(t, 3, "--backup-to", "s3://"+s3test.Bucket+"/latency")
	mock := s3test.StartMock(t, s3test.Rules{})
	bucket := &observedBucket{requests: map[string]int{}}
	mock.SetFault(bucket.serve)
	c.Env = mock.Env()
	for _, p := range c.Nodes {
		p.Env = c.Env
	}
	c.StartAll()
	c.AwaitHealthy(3)
	c.Syncsh("deploy", "-c", c.Connect(), "counter")
	c.Await("the first backup", func() bool {
		s := c.Status()
		return s != nil && s.Backup != nil && s.Backup.Location != ""
	})
	measureExposure(c, bucket)
	for _, p := range c.Nodes {
		p.Stop(t)
	}
	measureBackupCPU(c)
}

// An observedBucket delays and counts the requests to a mock, and notes when each piece of the log is stored.
type observedBucket struct {
	mu       sync.Mutex
	requests map[string]int
	stored   []indexAt // the last index of each piece
}

type indexAt struct {
	index uint64
	at    time.Time
}

func (b *observedBucket) serve(w http.ResponseWriter, r *http.Request, service http.Handler) {
	time.Sleep(s3RoundTrip)
	service.ServeHTTP(w, r)
	b.mu.Lock()
	defer b.mu.Unlock()
	kind := r.Method
	if r.URL.Query().Has("list-type") {
		kind = "LIST"
	}
	b.requests[kind]++
	if name := path.Base(r.URL.Path); kind == http.MethodPut && strings.HasSuffix(name, ".log") {
		var first, last uint64
		if _, err := fmt.Sscanf(name, "%d-%d-", &first, &last); err == nil {
			b.stored = append(b.stored, indexAt{last, time.Now()})
		}
	}
}

// arrival returns when an index was first stored.
func (b *observedBucket) arrival(index uint64) (at time.Time, stored bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	i := slices.IndexFunc(b.stored, func(p indexAt) bool { return p.index >= index })
	if i < 0 {
		return time.Time{}, false
	}
	return b.stored[i].at, true
}

// takeRequests returns the requests since its last call.
func (b *observedBucket) takeRequests() map[string]int {
	b.mu.Lock()
	defer b.mu.Unlock()
	requests := b.requests
	b.requests = map[string]int{}
	return requests
}

// measureExposure makes one call after another, with a short pause.
func measureExposure(c *nodetest.Cluster, bucket *observedBucket) {
	cl := c.Dial(c.T.Context())
	defer cl.Close()
	call, err := client.EncodeCall("counter", "inc")
	nodetest.NoError(c.T, err)
	bucket.takeRequests()
	var acknowledged []indexAt
	for began := time.Now(); time.Since(began) < backupPhase; time.Sleep(10 * time.Millisecond) {
		result, err := cl.Exec(c.T.Context(), client.OpPropose, client.Linearizable, call)
		nodetest.NoError(c.T, err)
		acknowledged = append(acknowledged, indexAt{result.Index, time.Now()})
	}
	c.T.Logf("requests of three nodes in %v: %v", backupPhase, bucket.takeRequests())
	c.Await("the last call to be stored", func() bool {
		_, stored := bucket.arrival(acknowledged[len(acknowledged)-1].index)
		return stored
	})
	var delays []float64
	for _, call := range acknowledged {
		at, _ := bucket.arrival(call.index)
		delays = append(delays, at.Sub(call.at).Seconds())
	}
	slices.Sort(delays)
	c.T.Logf("from acknowledgement to destination, %d calls: median %.2f s (limit 0.7), maximum %.2f s (limit 2)",
		len(delays), delays[len(delays)/2], delays[len(delays)-1])
}

// measureBackupCPU loads two single nodes at the same time, so that the host's noise affects both alike.
func measureBackupCPU(c *nodetest.Cluster) {
	c.NodeFlags = []string{"--expect", "1"}
	addrs := wiretest.Addrs(c.T, 2)
	nodes := []*nodetest.Member{c.Add(addrs[0]), c.Add(addrs[1], "--backup-to", "s3://"+s3test.Bucket+"/cpu")}
	for _, p := range nodes {
		p.Env = c.Env
		p.MustStart(c.T)
		c.AwaitReady(p)
		c.Syncsh("deploy", "-c", p.Addr, "counter")
	}
	perCall := make([]float64, len(nodes))
	var loads sync.WaitGroup
	for i, p := range nodes {
		loads.Go(func() { perCall[i] = cpuPerWrite(c, p) })
	}
	loads.Wait()
	c.T.Logf("CPU of a pipelined write: %.3f µs without --backup-to, %.3f µs with it; ratio %.3f (limit 1.04)",
		perCall[0]*1e6, perCall[1]*1e6, perCall[1]/perCall[0])
}

// cpuPerWrite runs syncsh bench on a node, and returns the node's CPU seconds for each call.
func cpuPerWrite(c *nodetest.Cluster, p *nodetest.Member) float64 {
	before := nodetest.CPUWithChildren(c.T, p.Pid())
	out, err := c.Command("bench", "-c", p.Addr, "--duration", backupPhase.String(), "--json").Output()
	var report struct{ Acknowledged float64 }
	if err == nil {
		err = json.Unmarshal(out, &report)
	}
	if err != nil {
		c.T.Errorf("syncsh bench on %s: %v\n%s", p.Name, err, out)
	}
	time.Sleep(2 * time.Second) // for the last piece
	return (nodetest.CPUWithChildren(c.T, p.Pid()) - before) / report.Acknowledged
}
