package bench

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// The benchmarks in this file measure figures of docs/reference/BENCHMARKS.md. They report a node's CPU time
// and memory, which depend less on the host's load than elapsed time does. Run them with
// -benchtime 1x.

// scaledNode is a running node, and a client that is connected to it.
type scaledNode struct {
	*nodetest.Member
	b      *testing.B
	client *client.Client // nil if the process is a gateway
}

// request returns an HTTP request that acts for the given user, if there is one.
func (n scaledNode) request(method, path, user, body string) *http.Request {
	base, header := "http://"+n.Addr, http.Header{}
	switch {
	case n.client == nil:
		base += "/syncsh"
		header.Set("Authorization", "Bearer "+signToken(n.b, user))
	case user != "" && path != "/v1/stream": // a server opens that for nobody
		header.Set("Syncsh-As", user)
	}
	r, _ := http.NewRequestWithContext(n.b.Context(), method, base+path, strings.NewReader(body)) // the URL is valid
	r.Header = header
	return r
}

// signToken returns a token for a gateway that has tokenSecret.
func signToken(b *testing.B, user string) string {
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.HS256, Key: []byte(clienttest.TokenSecret)}, nil)
	if err != nil {
		b.Fatal(err)
	}
	token, err := jwt.Signed(signer).Claims(map[string]any{"aud": "notes", "sub": user, "exp": time.Now().Add(time.Hour).Unix()}).Serialize()
	if err != nil {
		b.Fatal(err)
	}
	return token
}

// startScaled starts a durable cluster, deploys the script, and returns the leader.
func startScaled(b *testing.B, voters, observers int, script string, flags ...string) scaledNode {
	c, addrs := &nodetest.Cluster{Dir: b.TempDir(), NodeFlags: flags}, wiretest.Addrs(b, voters+observers)
	var leader scaledNode
	for i, addr := range addrs {
		if i < voters {
			c.Add(addr, "--expect", fmt.Sprint(voters), "--join", addrs[0])
		} else {
			c.Add(addr, "--observer", "--join", addrs[0])
		}
	}
	// The observers start second, so that only the voters bootstrap the cluster.
	for _, group := range [][]*nodetest.Member{c.Nodes[:voters], c.Nodes[voters:]} {
		for _, p := range group {
			if err := p.Start(); err != nil {
				b.Fatal(err)
			}
			b.Cleanup(func() { p.Kill() })
		}
		for _, p := range group {
			p.AwaitLine(b, "msg=ready")
			cl := nodetest.Dial(b.Context(), b, client.Config{Addrs: []string{p.Addr}, Timeout: wiretest.Patience})
			b.Cleanup(func() { cl.Close() })
			if s, err := cl.NodeStatus(b.Context()); err == nil && s.Role == "leader" {
				leader = scaledNode{p, b, cl}
			}
		}
	}
	if leader.Member == nil {
		b.Fatal("no node is the leader")
	}
	leader.deploy(script)
	return leader
}

func (n scaledNode) deploy(script string) {
	if _, _, err := n.client.Deploy(n.b.Context(), []client.Script{{Name: "app.lua", Source: script}}); err != nil {
		n.b.Fatal(err)
	}
}

// post sends an HTTP request that acts for the given user, if there is one.
func (n scaledNode) post(path, user, body string) {
	res, err := http.DefaultClient.Do(n.request("POST", path, user, body))
	if err != nil {
		n.b.Fatal(err)
	}
	defer res.Body.Close()
	if text, _ := io.ReadAll(res.Body); res.StatusCode > 299 || strings.Contains(string(text), `"error"`) {
		n.b.Fatalf("%s: %s: %.500s", path, res.Status, text)
	}
}

// cpuMs returns the CPU time that the node spends while f runs, in milliseconds.
func (n scaledNode) cpuMs(f func()) float64 {
	used := func() (total float64) {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", n.Pid())) // the pattern is valid
		for _, file := range threads {
			var nanoseconds float64
			text, _ := os.ReadFile(file) // a thread may have ended
			fmt.Sscan(string(text), &nanoseconds)
			total += nanoseconds / 1e6
		}
		return total
	}
	before := used()
	f()
	return used() - before
}

const hallScript = `local Hall = object "hall"
function Hall:init()
  self.shows, self.tickets = {}, {}
  for i = 1, 12 do self.shows[i] = {name = "show " .. i, sold = 0} end
end
local function me() return select(2, caller()) end
function Hall.replicated:sell() self.shows[1].sold = self.shows[1].sold + 1 end
function Hall.replicated:book() self.tickets[me()] = index() end
function Hall.query:all() return self.shows end
function Hall.query:mine() return self.tickets[me()] end
`

var sharedStreamID = regexp.MustCompile(`"stream":"([^"]+)"`)

// visit subscribes to hall:all and hall:mine on one shared stream, as a page with the TypeScript
// client does, and discards the results. It returns the id of the stream's lease, if that has one.
func (n scaledNode) visit(user string) (lease string) {
	r := n.request("GET", "/v1/stream", user, "")
	r.Header.Set("Prefer", "heartbeat=1")
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		n.b.Fatal(err)
	}
	lines := bufio.NewReader(res.Body)
	var id []string
	for id == nil {
		line, err := lines.ReadString('\n')
		if err != nil {
			n.b.Fatalf("%s: %s: %v", res.Status, line, err)
		}
		id = sharedStreamID.FindStringSubmatch(line)
	}
	go io.Copy(io.Discard, lines) // until the benchmark's context ends
	for i, query := range []string{"all", "mine"} {
		n.post(fmt.Sprintf("/v1/live/hall/%s?heartbeat=1s&stream=%s&item=%d", query, id[1], i+1), user, "[]")
	}
	_, lease, _ = strings.Cut(res.Header.Get("Syncsh-Lease"), " ")
	return lease
}

// BenchmarkScalingVisitors measures what open pages cost one node.
func BenchmarkScalingVisitors(b *testing.B) {
	for _, visitors := range []int{500, 5000} {
		b.Run(fmt.Sprint(visitors), func(b *testing.B) {
			n := startScaled(b, 1, 0, hallScript)
			empty := n.ResidentKiB(b)
			for i := range visitors {
				n.visit(fmt.Sprint("user", i))
			}
			time.Sleep(2 * time.Second)
			b.ReportMetric(float64(n.ResidentKiB(b)-empty)/float64(visitors), "KiB/visitor")

			const seconds, writesPerSecond = 10, 5
			b.ReportMetric(n.cpuMs(func() { time.Sleep(seconds * time.Second) })/seconds, "idle-cpu-ms/s")
			for method, unit := range map[string]string{"book": "one-sees-cpu-ms/s", "sell": "all-see-cpu-ms/s"} {
				began := time.Now()
				b.ReportMetric(n.cpuMs(func() {
					for range seconds * writesPerSecond {
						next := time.After(time.Second / writesPerSecond)
						n.post("/v1/call/hall/"+method, "user1", "[]")
						<-next
					}
				})/time.Since(began).Seconds(), unit)
			}
		})
	}
}

// BenchmarkScalingGateway measures what the same pages cost one gateway and the node behind it. Like
// the TypeScript client, each page renews its stream every 15 s.
func BenchmarkScalingGateway(b *testing.B) {
	const visitors, renewalPeriod = 5000, 15 * time.Second
	n := startScaled(b, 1, 0, hallScript, clienttest.OptionalLogins(b)...)
	g := scaledNode{Member: clienttest.StartGateway(b, clienttest.GatewayLogin(b, n.Addr)), b: b}
	emptyGateway, emptyNode := g.ResidentKiB(b), n.ResidentKiB(b)
	var leases []string
	for i := range visitors {
		leases = append(leases, g.visit(fmt.Sprint("user", i)))
	}

	var gatewayMs float64
	began := time.Now()
	nodeMs := n.cpuMs(func() {
		gatewayMs = g.cpuMs(func() {
			for i, lease := range leases {
				time.Sleep(time.Until(began.Add(renewalPeriod * time.Duration(i+1) / visitors)))
				g.post("/v1/sync/"+lease+"?index=0", fmt.Sprint("user", i), "")
			}
		})
	})
	seconds := time.Since(began).Seconds()
	b.ReportMetric(seconds, "seconds") // much more than 15 means that the host is too busy
	b.ReportMetric(gatewayMs/seconds, "gateway-idle-cpu-ms/s")
	b.ReportMetric(nodeMs/seconds, "node-idle-cpu-ms/s")
	b.ReportMetric(float64(g.ResidentKiB(b)-emptyGateway)/visitors, "gateway-KiB/visitor")
	b.ReportMetric(float64(n.ResidentKiB(b)-emptyNode)/visitors, "node-KiB/visitor")
	if open := n.liveQueries(); open != 2*visitors {
		b.Errorf("%d live queries are open, want %d", open, 2*visitors)
	}
}

// liveQueries returns the number of the node's subscriptions to live queries.
func (n scaledNode) liveQueries() (open int) {
	res, err := http.DefaultClient.Do(n.request("GET", "/metrics", "", ""))
	if err != nil {
		n.b.Fatal(err)
	}
	defer res.Body.Close()
	text, _ := io.ReadAll(res.Body) // after an error, the number is 0
	_, value, _ := strings.Cut(string(text), "\nsyncsh_live_queries ")
	fmt.Sscan(value, &open)
	return open
}

// BenchmarkScalingSessions measures how much of the memory component sessions an idle session takes.
func BenchmarkScalingSessions(b *testing.B) {
	const sessions = 5000
	n := startScaled(b, 1, 0, hallScript)
	for range sessions {
		n.post("/v1/session", "", "")
	}
	s, err := n.client.NodeStatus(b.Context())
	if err != nil {
		b.Fatal(err)
	}
	for _, component := range s.Memory {
		if component.Name == "sessions" {
			b.ReportMetric(float64(component.Bytes)/sessions, "bytes/session")
		}
	}
}

// BenchmarkScalingObservers measures what observers add to the CPU time of the leader of three voters.
// Run it with -benchtime 1x.
func BenchmarkScalingObservers(b *testing.B) {
	for _, observers := range []int{0, 4} {
		b.Run(fmt.Sprint(observers), func(b *testing.B) {
			n := startScaled(b, 3, observers, hallScript)
			for inFlight, calls := range map[int]int{1: 2000, 256: 256_000} {
				ms := n.cpuMs(func() {
					var callers sync.WaitGroup
					for range inFlight {
						callers.Go(func() {
							for range calls / inFlight {
								if _, err := n.client.Call(b.Context(), "hall", "sell"); err != nil {
									b.Error(err)
									return
								}
							}
						})
					}
					callers.Wait()
				})
				b.ReportMetric(1000*ms/float64(calls), fmt.Sprintf("cpu-µs/call-of-%d", inFlight))
			}
		})
	}
}

// tenantScript takes the options of the prototype tenant. The object other is not migrated.
const tenantScript = `local Tenant = object("tenant", {%s})
function Tenant:init() self.n = 0 after(3600, "reset") end
function Tenant:migrate(from) self.plan = "free" end
function Tenant.replicated:reset() self.n = 0 after(3600, "reset") end
local Other = object "other"
function Other.replicated:touch() self.at = index() end
`

// BenchmarkScalingInstances measures how long a deploy pauses other calls, with and without a
// migration. The pause is the most CPU time that the node spends while one call waits.
func BenchmarkScalingInstances(b *testing.B) {
	for _, instances := range []int{1000, 10_000, 50_000} {
		b.Run(fmt.Sprint(instances), func(b *testing.B) {
			n := startScaled(b, 1, 0, fmt.Sprintf(tenantScript, ""))
			for first := 0; first < instances; first += 1000 {
				var batch strings.Builder
				for i := range 1000 {
					fmt.Fprintf(&batch, `{"create":"t%d","prototype":"tenant"}`+"\n", first+i)
				}
				n.post("/v1/calls?timeout=100s", "", batch.String())
			}
			b.ReportMetric(n.pauseOfDeploy(fmt.Sprintf(tenantScript, "version = 1")), "deploy-pause-ms")
			b.ReportMetric(n.pauseOfDeploy(fmt.Sprintf(tenantScript, "version = 2")), "migration-pause-ms")
			b.ReportMetric(n.pauseOfDeploy(fmt.Sprintf(tenantScript, "version = 3, stepwise = true")), "stepwise-pause-ms")
		})
	}
}

// pauseOfDeploy makes calls while it deploys the script, and returns the highest cost of one.
func (n scaledNode) pauseOfDeploy(script string) (ms float64) {
	deployed := make(chan error, 1)
	go func() {
		_, _, err := n.client.Deploy(n.b.Context(), []client.Script{{Name: "app.lua", Source: script}})
		deployed <- err
	}()
	for len(deployed) == 0 {
		ms = max(ms, n.cpuMs(func() { n.post("/v1/call/other/touch?timeout=100s", "", "[]") }))
	}
	if err := <-deployed; err != nil {
		n.b.Fatal(err)
	}
	return ms
}
