//go:build linux

package chaos

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
)

const (
	rulesFile = "../../../contrib/monitoring/alerts.yml"

	// scrapeInterval is the real time between two scrapes of the nodes' metrics. To speed things
	// up, the test tells Prometheus that the scrapes are a minute apart. An alert with "for: 10m"
	// thus fires once its condition has held for ten scrapes.
	scrapeInterval = time.Second
	scrapeTimeout  = 2 * time.Second
	// scrapesPerEvaluation is the number of scrapes between two evaluations of the alert rules.
	scrapesPerEvaluation = 5
	// scrapesMax is the number of scrapes after which the test gives up waiting for an alert.
	scrapesMax = 120
	// quietScrapes is the number of scrapes for which a cluster without faults is observed. It is
	// longer than the "for" duration of any alert.
	quietScrapes = 25
)

// alertOf maps each class of fault to the alert that must fire while the fault lasts. The alert is
// given as a PromQL label selector.
var alertOf = map[string]string{
	"kill":     `alertname="SyncshMemberDown"`,
	"pause":    `alertname="SyncshMemberDown"`,
	"power":    `alertname="SyncshMemberDown"`,
	"stop":     `alertname="SyncshMemberDown"`,
	"transfer": `alertname="SyncshLeaderChanges"`,
	"blackout": `alertname="SyncshNoLeader"`,

	"disk slow":  `alertname="SyncshSlowDisk"`,
	"disk fail":  `alertname="SyncshNodeDown"`,
	"disk full":  `alertname="SyncshAlarm",alarm="snapshot_failed"`,
	"disk stall": `alertname="SyncshNodeDown"`,

	"cut one way":   `alertname="SyncshAlarm",alarm="member_unreachable"`,
	"cut both ways": `alertname="SyncshAlarm",alarm="member_unreachable"`,
	"block tcp":     `alertname="SyncshAlarm",alarm="member_unreachable"`,
	"isolate":       `alertname="SyncshMemberDown"`,
	"deaf":          `alertname="SyncshNodeNotReady"`,
	"halves":        `alertname="SyncshMemberDown"`,
	"lag":           `alertname="SyncshSlowNetwork"`,
	"reset clients": `alertname="SyncshConnectionsInterrupted"`,

	"clock ahead":  `alertname="SyncshAlarm",alarm="clock_skew"`,
	"clock behind": `alertname="SyncshAlarm",alarm="clock_skew"`,
}

// momentaryFaults lists the faults that are single events without a duration. One such event is
// harmless, so the test has to repeat it to trigger an alert.
var momentaryFaults = []string{"transfer", "reset clients"}

func faultClasses() (classes []string) {
	for _, lane := range lanes {
		classes = append(classes, lane.classes...)
	}
	return slices.Compact(slices.Sorted(slices.Values(classes)))
}

func TestEveryFaultHasAnAlert(t *testing.T) {
	if listed := slices.Sorted(maps.Keys(alertOf)); !slices.Equal(listed, faultClasses()) {
		t.Errorf("alertOf lists\n%q, but the faults are\n%q", listed, faultClasses())
	}
}

// TestAlerts injects each fault into a separate cluster, and evaluates the Prometheus alert rules
// that we ship against that cluster's metrics. Without a fault, no alert may fire.
func TestAlerts(t *testing.T) {
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skip("promtool is not installed: Debian has it in the package prometheus")
	}
	t.Run("no fault", func(t *testing.T) {
		t.Parallel()
		p := startMonitoredCluster(t, "")
		for p.scrapes < quietScrapes {
			p.scrape(nil)
		}
		// No fault was injected, so no alert should be firing. Give alerts time to clear before
		// failing, because a busy test host can briefly trigger a genuine alert about a slow disk.
		p.await(`absent(ALERTS{alertstate="firing"})`, nil)
	})
	for _, class := range faultClasses() {
		t.Run(class, func(t *testing.T) {
			t.Parallel()
			checkAlertFires(t, class)
		})
	}
}

func checkAlertFires(t *testing.T, class string) {
	p := startMonitoredCluster(t, class)
	alert := fmt.Sprintf(`ALERTS{alertstate="firing",%s}`, alertOf[class])
	p.await(`sum(syncsh_ready) == 3 unless on () `+alert, nil)

	// Inject the fault into a follower, or into the link between the two followers. Such a fault is
	// the hardest to detect, because the cluster keeps serving requests.
	m, leader := newNemesis(p.c), -1
	p.c.await("a leader", func() bool { leader = p.c.leader(); return leader >= 0 })
	target := (leader + 1) % 3
	s := step{class: class, secondNode: (leader + 2) % 3, hold: time.Hour, amount: amountMax[class]}
	if slices.Contains(momentaryFaults, class) {
		p.await(alert, func() {
			m.inject(s, target)
			target = (target + 1) % 3
		})
		return
	}
	if _, ok := m.inject(s, target); !ok {
		t.Fatal("the fault could not be injected")
	}
	p.await(alert, nil)
}

// prometheus collects the metrics of a cluster, as a Prometheus server would.
type prometheus struct {
	t    *testing.T
	c    *cluster
	http *http.Client

	scrapes int
	series  map[string]map[int]string // for each time series, its values indexed by scrape number
}

// startMonitoredCluster starts a three-node cluster, and keeps it busy with client calls. It
// returns a collector for the cluster's metrics. The setup depends on the class of fault that the
// test will inject later.
func startMonitoredCluster(t *testing.T, faultClass string) *prometheus {
	isNetworkFault := slices.ContainsFunc(lanes, func(l lane) bool { return l.name == "net" && slices.Contains(l.classes, faultClass) })
	c := newClusterWithConfig(t, clusterConfig{skipOwnerLookup: !isNetworkFault}, 3, 1, "--snapshot-entries", "20")
	c.deploy()
	clients, pause := 1, 250*time.Millisecond
	// Resetting a client's connection shows in the metrics only if it interrupts a call. Use more
	// clients and no pause between calls, so that most connections have a call in flight.
	if faultClass == "reset clients" {
		clients, pause = 3, 0
	}
	var callers sync.WaitGroup
	t.Cleanup(callers.Wait)
	for i := range clients {
		cl := c.dial(i, client.Config{Timeout: callTimeout})
		callers.Go(func() {
			defer cl.Close()
			for ctx := t.Context(); ctx.Err() == nil; time.Sleep(pause) {
				cl.Call(ctx, "kv", "set", "k", i) // a fault may make the call fail
			}
		})
	}
	direct := &http.Client{Timeout: scrapeTimeout, Transport: &http.Transport{DisableKeepAlives: true}}
	return &prometheus{t: t, c: c, http: direct, series: map[string]map[int]string{}}
}

// await keeps scraping the nodes until the PromQL expression expr has a non-empty result. If
// duringScrape is not nil, it is called once during each scrape.
func (p *prometheus) await(expr string, duringScrape func()) {
	p.t.Helper()
	for began := p.scrapes; ; {
		for range scrapesPerEvaluation {
			p.scrape(duringScrape)
		}
		output, err := p.evaluate(expr)
		if err == nil {
			p.t.Logf("after %d scrapes: %s", p.scrapes-began, expr)
			return
		}
		if p.scrapes-began >= scrapesMax {
			p.t.Fatalf("no %s after %d scrapes: %v\n%s", expr, scrapesMax, err, output)
		}
	}
}

// scrape records one sample of each metric from every node. If duringScrape is not nil, it runs
// concurrently with the scrape.
func (p *prometheus) scrape(duringScrape func()) {
	texts := make([]string, len(p.c.nodes))
	var all sync.WaitGroup
	all.Go(func() { time.Sleep(scrapeInterval) })
	if duringScrape != nil {
		all.Go(duringScrape)
	}
	for i, f := range p.c.links.proxies {
		all.Go(func() { texts[i] = p.fetch(p.t.Context(), f.nodeAddr.String()) })
	}
	all.Wait()
	for i, text := range texts {
		for line := range strings.Lines(text) {
			series, value, _ := strings.Cut(strings.TrimSpace(line), " ")
			name, labels, _ := strings.Cut(strings.TrimSuffix(series, "}"), "{")
			if name == "#" {
				continue
			}
			series = fmt.Sprintf(`%s{job="chaos",instance=%q,%s}`, name, p.c.nodes[i].Name, labels)
			if p.series[series] == nil {
				p.series[series] = map[int]string{}
			}
			p.series[series][p.scrapes] = value
		}
	}
	p.scrapes++
}

// fetch returns a node's metrics. Like Prometheus, it adds a metric named "up", which is 1 if the
// node responded and 0 otherwise.
func (p *prometheus) fetch(ctx context.Context, addr string) string {
	const down = "up 0\n"
	request, err := http.NewRequestWithContext(ctx, "GET", "http://"+addr+"/metrics", nil)
	if err != nil {
		return down
	}
	response, err := p.http.Do(request)
	if err != nil {
		return down
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		return down
	}
	return "up 1\n" + string(text)
}

// evaluate uses promtool to evaluate a PromQL expression at the time of the last scrape. If the
// result is empty, it returns an error, and promtool's output lists the alerts that were active at
// that time.
func (p *prometheus) evaluate(expr string) (output []byte, err error) {
	type object = map[string]any
	var input []object
	for series, samples := range p.series {
		values := slices.Repeat([]string{"stale"}, p.scrapes)
		for scrape, value := range samples {
			values[scrape] = value
		}
		input = append(input, object{"series": series, "values": strings.Join(values, " ")})
	}
	rules, err := filepath.Abs(rulesFile)
	if err != nil {
		return nil, err
	}
	// promtool expects a YAML file, and JSON is valid YAML.
	test, err := json.Marshal(object{
		"rule_files": []string{rules}, "evaluation_interval": "1m",
		"tests": []object{{"interval": "1m", "input_series": input, "promql_expr_test": []object{{
			"expr":        fmt.Sprintf("group(%s) or (ALERTS unless on () %[1]s)", expr),
			"eval_time":   fmt.Sprintf("%dm", p.scrapes-1),
			"exp_samples": []object{{"labels": "{}", "value": 1}},
		}}}},
	})
	file := filepath.Join(p.t.TempDir(), "test.yml")
	if err == nil {
		err = os.WriteFile(file, test, 0o600)
	}
	if err != nil {
		return nil, err
	}
	return exec.Command("promtool", "test", "rules", file).CombinedOutput()
}
