package web

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/wire"
)

// runPromtool runs promtool, the checker that comes with Prometheus, with the given standard input
// and arguments. It fails the test if promtool reports a problem.
func runPromtool(t *testing.T, stdin string, args ...string) {
	t.Helper()
	cmd := exec.Command("promtool", args...)
	cmd.Dir, cmd.Stdin = "../../../contrib/monitoring", strings.NewReader(stdin)
	if out, err := cmd.CombinedOutput(); err != nil || strings.Contains(string(out), "lint error") {
		t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

func needPromtool(t *testing.T) {
	effort.Integration(t)
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skip("promtool is not installed: Debian has it in the package prometheus")
	}
}

// The metrics count each call exactly once.
func TestMetrics(t *testing.T) {
	s := newSite(t, node.Config{})
	for range 3 {
		s.expect(200, `/values`, "POST /v1/call/counter/inc", `[5]`)
	}
	s.expect(400, `/bad_argument`, "POST /v1/call/counter/inc", `["x"]`)
	s.expect(200, `/15`, "GET /v1/state/counter/value", ``)
	s.expect(200, `/15`, "GET /v1/call/counter/get", ``)
	_, text := s.ask("GET /metrics", "")
	for _, want := range []string{
		`syncsh_calls_total{object="counter",method="inc"} 4`, `syncsh_calls_failed_total{object="counter",method="inc"} 1`,
		`syncsh_calls_total{object="counter",method="(fields)"} 1`, `syncsh_calls_total{object="counter",method="get"} 1`,
		`syncsh_call_duration_seconds_bucket{le="+Inf"} 6`, `syncsh_call_duration_seconds_count 6`,
		`syncsh_has_leader 1`, `syncsh_is_leader 1`, `syncsh_diverged 0`, `syncsh_divergences_total 0`, `syncsh_disk_full 0`, `syncsh_member_up{member="n1",role="voter"} 1`,
	} {
		if !strings.Contains("\n"+text+"\n", "\n"+want+"\n") {
			t.Errorf("%s is not there", want)
		}
	}
	if t.Failed() {
		t.Log(text)
	}
}

// The calls of timers have metrics of their own, and are not counted with those of clients.
func TestMetricsCountTimers(t *testing.T) {
	s := newSite(t, node.Config{})
	script := client.Script{Name: "job.lua", Source: `local Job = object "job"
function Job:init() after(0, "run", 3) end
function Job.replicated:run(left)
  assert(left > 1)
  after(0, "run", left - 1)
end`}
	if _, _, err := s.member.Deploy(t.Context(), []client.Script{script}); err != nil {
		t.Fatal(err)
	}
	var text string
	for by := time.Now().Add(patience); !strings.Contains(text, "\nsyncsh_failed_timers 1\n") && time.Now().Before(by); time.Sleep(time.Millisecond) {
		_, text = s.ask("GET /metrics", "")
	}
	const of = `{object="job",method="run"} `
	for _, want := range []string{"syncsh_timer_calls_total" + of + "3\n", "syncsh_timer_calls_failed_total" + of + "1\n", "syncsh_timer_call_seconds_total" + of} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is not in\n%s", want, text)
		}
	}
	if strings.Contains(text, "syncsh_calls_total"+of) {
		t.Error("a timer's call was counted as a client's")
	}
}

// A call that the HTTP server rejects without running it counts as failed, also in a batch.
func TestMetricsCountRejectedCalls(t *testing.T) {
	s := newSite(t, node.Config{})
	s.expect(200, `/values`, "POST /v1/call/counter/inc", `[5]`)
	s.expect(400, `/named argument`, "POST /v1/call/counter/inc", `{"step":1}`)
	s.expect(404, `/not_found`, "POST /v1/call/counter/gone", `[]`)
	s.expect(404, `/not_found`, "POST /v1/call/gone/inc", `[]`)
	s.expect(200, `/not_found`, "POST /v1/calls", `["counter","inc"]`+"\n"+`["gone","inc"]`)
	_, text := s.ask("GET /metrics", "")
	for _, want := range []string{
		`syncsh_calls_total{object="counter",method="inc"} 3`, `syncsh_calls_failed_total{object="counter",method="inc"} 1`,
		`syncsh_calls_total{object="(others)",method=""} 3`, `syncsh_calls_failed_total{object="(others)",method=""} 3`,
	} {
		if !strings.Contains(text, "\n"+want+"\n") {
			t.Errorf("%s is not there", want)
		}
	}
}

// A denied call counts as one failure, whether the node denies the call itself, its session or the
// lookup of its method.
func TestMetricsCountDeniedCalls(t *testing.T) {
	admin := boardSite(t)
	root := admin.newUserSite("root", "admin")
	reader, mixed := admin.newUserSite("reader", "read"), admin.newUserSite("mixed", "read", "call:counter")
	root.expect(200, `/values`, "POST /v1/call/board/take", `[]`)
	for i, deny := range []func(){
		func() { reader.expect(403, `/denied`, "POST /v1/call/board/take", `[]`) },
		func() { mixed.expect(403, `/denied`, "POST /v1/call/board/take", `[]`) },
		func() { mixed.expect(403, `/denied`, "POST /v1/call/board/take", `[]`, "Syncsh-As: x") },
		func() {
			admin.newUserSite("new", "call").expect(403, `/denied`, "POST /v1/call/board/take", `[]`, "Syncsh-As: x")
		},
		func() { reader.expect(200, `/denied`, "POST /v1/calls", `["board","take"]`) },
		func() { mixed.expect(200, `/denied`, "POST /v1/calls", `["board","take"]`) },
	} {
		deny()
		_, text := root.ask("GET /metrics", "")
		want := fmt.Sprintf(`syncsh_calls_failed_total{object="board",method="take"} %d`, i+1)
		if !strings.Contains(text, "\n"+want+"\n") {
			t.Fatalf("%s is not in\n%s", want, regexp.MustCompile(`syncsh_calls_failed.*`).FindAllString(text, -1))
		}
	}
}

// The metrics describe the calls of all users, so GET /metrics requires permission to read all
// objects.
func TestMetricsPermission(t *testing.T) {
	s := newSecuredSite(t)
	s.expect(401, `/login`, "GET /metrics", "")
	s.newUserSite("anna", "call:counter").expect(403, `/anna may not read all objects`, "GET /metrics", "")
	s.newUserSite("ben", "read:c*").expect(403, `/ben may not read all objects`, "GET /metrics", "")
	s.newUserSite("wildcard", "read:*").expect(200, `/syncsh_has_leader 1`, "GET /metrics", "")
	s.newUserSite("prometheus", "read").expect(200, `/syncsh_has_leader 1`, "GET /metrics", "")
}

// awkwardMetrics returns the metrics for a node status with awkward values: names with arbitrary
// bytes, two members with the same name, and a latency beyond the last bucket.
func awkwardMetrics() *metrics {
	s := &client.NodeStatus{
		Name: "n1", Role: "follower", Undecided: true, Term: 1 << 53,
		Members: []client.Member{{Name: "n1", Role: "learner", Alive: true}, {Name: "n1", Role: "learner"}, {Name: "n2", Role: "voter", Alive: true}},
		Alarms:  []client.Alarm{{Name: "undecided", Count: 1}},
		Backup:  &client.BackupStatus{Location: "s3://b/x.snap", AgeSeconds: 7200, CheckedAgeSeconds: 60},

		Certificate: &wire.CertificateStatus{ExpiresMs: 1_800_000_000_500, ExpiresSoon: true},
	}
	slow := uint64(wire.LatencyBuckets - 1)
	c := &wire.Calls{Dropped: []uint64{5, 2}, Counts: []wire.CallCount{
		{Object: "a\"b\\c\nd", Method: "\xff", Calls: 1, Latency: []uint64{uint64(wire.LatencyBucket(63)), 1, uint64(wire.LatencyBucket(64)), 1}},
		{Object: "a\"b\\c\nd", Method: "\xfe", Calls: 2, Failed: 1, Latency: []uint64{slow, 1}},
		{Calls: 7},
	}}
	m := &metrics{}
	m.node(s)
	m.calls(c) // ignore the error, which only reports a malformed latency histogram
	m.queues([]command.QueueCounts{{Object: "mail", Ready: 2, OldestSeconds: -1}, {Dead: 1, OldestSeconds: 5}})
	m.process()
	return m
}

func TestOddMetrics(t *testing.T) {
	text := string(awkwardMetrics().text)
	for _, want := range []string{
		`syncsh_calls_total{object="a\"b\\c\nd",method="` + "\uFFFD" + `"} 3`, `syncsh_calls_total{object="(others)",method=""} 7`,
		`syncsh_member_up{member="n1",role="learner"} 0`, `syncsh_member_up{member="n2",role="voter"} 1`,
		`syncsh_certificate_expiry_time_seconds 1800000000`, `syncsh_certificate_expires_soon 1`,
		`syncsh_ready 0`, `syncsh_backup_age_seconds 7200`, `syncsh_backup_checked_age_seconds 60`,
		`syncsh_diverged 1`, `syncsh_alarms{alarm="undecided"} 1`, `syncsh_term 9007199254740992`,
		`syncsh_call_duration_seconds_bucket{le="0.000064"} 3`, `syncsh_call_duration_seconds_bucket{le="0.000128"} 4`,
		`syncsh_call_duration_seconds_bucket{le="16.777216"} 4`, `syncsh_call_duration_seconds_bucket{le="+Inf"} 5`,
	} {
		if strings.Count(text, "\n"+want+"\n") != 1 {
			t.Errorf("%s is not there once", want)
		}
	}
	if t.Failed() {
		t.Log(text)
	}
	needPromtool(t)
	runPromtool(t, text, "check", "metrics")
}

// The permission metrics is enough for the queues' series.
func TestQueueMetrics(t *testing.T) {
	admin := newSecuredSite(t)
	admin.deploy("queue")
	admin.mustExec(command.AppendExec(nil, `queue:put(1) queue:put(2) queue:put(3) queue:reserve(900) queue:pause()`, nil))
	_, text := admin.newUserSite("prometheus", "metrics").ask("GET /metrics", "")
	for _, want := range []string{
		`syncsh_queue_jobs{object="queue",state="ready"} 2`,
		`syncsh_queue_jobs{object="queue",state="running"} 1`,
		`syncsh_queue_oldest_ready_seconds{object="queue"} `,
		`syncsh_queue_paused{object="queue"} 1`,
	} {
		if !strings.Contains(text, "\n"+want) {
			t.Errorf("the metrics lack %s", want)
		}
	}
}

var (
	served = regexp.MustCompile(`(?m)^# TYPE (\w+) (\w+)$`)
	used   = regexp.MustCompile(`\b(?:syncsh|go|process)_\w+`)
)

// The alerting rules and the Grafana dashboard in contrib/monitoring must use only metrics that a
// node serves. Prometheus's checker, promtool, must accept the metrics, the rules and the
// dashboard's queries.
func TestMonitoring(t *testing.T) {
	s := newSite(t, node.Config{})
	s.expect(200, `/values`, "POST /v1/call/counter/inc", `[5]`)
	s.node.ReportBackup(wire.BackupStatus{Location: "newest.snap"})
	s.node.ReportBackupLog(wire.BackupLogStatus{Uploads: true, ExposureSeconds: 2.5})
	_, text := s.ask("GET /metrics", "")
	if want := "\nsyncsh_backup_exposure_seconds 2.5\n"; !strings.Contains(text, want) {
		t.Errorf("the metrics lack %q", want)
	}
	page, err := os.ReadFile("../../../docs/reference/METRICS.md")
	if err != nil {
		t.Fatal(err)
	}
	names := map[string]bool{}
	for _, m := range served.FindAllStringSubmatch(text+"\n"+string(awkwardMetrics().text), -1) {
		names[m[1]] = true
		if m[2] == "histogram" {
			names[m[1]+"_bucket"] = true
		}
		if !strings.Contains(string(page), "`"+strings.TrimPrefix(m[1], "syncsh_")+"`") {
			t.Errorf("docs/reference/METRICS.md does not have %s", m[1])
		}
	}
	dashboard, err := os.ReadFile("../../../contrib/monitoring/dashboard.json")
	if err != nil {
		t.Fatal(err)
	}
	alerts, err := os.ReadFile("../../../contrib/monitoring/alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	var board struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal(dashboard, &board); err != nil {
		t.Fatal(err)
	}
	var exprs []string
	for _, p := range board.Panels {
		for _, of := range p.Targets {
			exprs = append(exprs, of.Expr)
		}
	}
	if len(exprs) < 10 {
		t.Fatalf("%d questions in the dashboard", len(exprs))
	}
	for _, name := range used.FindAllString(string(alerts)+strings.Join(exprs, "\n"), -1) {
		if !names[name] {
			t.Errorf("a node does not serve %s", name)
		}
	}
	needPromtool(t)
	runPromtool(t, text+"\n", "check", "metrics")
	runPromtool(t, "", "check", "rules", "alerts.yml")
	runPromtool(t, "", "test", "rules", "alerts_test.yml")
	rules := "groups: [{name: dashboard, rules: [\n"
	// Check the syntax of the dashboard's queries by giving them to promtool as recording rules.
	// Prometheus does not know Grafana's variable $__rate_interval, so replace it with a constant.
	for i, expr := range exprs {
		rules += fmt.Sprintf("{record: 'q%d', expr: %q},\n", i, strings.ReplaceAll(expr, "$__rate_interval", "1m"))
	}
	file := filepath.Join(t.TempDir(), "rules.yml")
	if err := os.WriteFile(file, []byte(rules+"]}]\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	runPromtool(t, "", "check", "rules", file)
}

// Once no node is scraped, each status panel of the dashboard must yield -1, which it shows in red.
// Without a value, Grafana would keep showing the last one.
func TestDashboardWithoutMetrics(t *testing.T) {
	needPromtool(t)
	dashboard, err := os.ReadFile("../../../contrib/monitoring/dashboard.json")
	var board struct {
		Panels []struct {
			Type, Title string
			Targets     []struct{ Expr string }
		}
	}
	if err == nil {
		err = json.Unmarshal(dashboard, &board)
	}
	if err != nil {
		t.Fatal(err)
	}
	test := "tests:\n- interval: 1m\n  input_series:\n"
	for name, value := range map[string]int{"build_info": 1, "is_leader": 1, "member_up": 1, "diverged": 0, "disk_full": 0} {
		test += fmt.Sprintf("  - {series: 'syncsh_%s{job=\"$job\"}', values: '%dx2 stale'}\n", name, value)
	}
	test += "  promql_expr_test:\n"
	panels := 0
	for _, p := range board.Panels {
		if p.Type != "stat" {
			continue
		}
		panels++
		healthy := 0
		if p.Title == "Leader" {
			healthy = 1
		}
		for at, want := range map[string]int{"2m": healthy, "4m": -1} {
			test += fmt.Sprintf("  - {expr: %q, eval_time: %s, exp_samples: [{labels: '{}', value: %d}]}\n", p.Targets[0].Expr, at, want)
		}
	}
	file := filepath.Join(t.TempDir(), "test.yml")
	if err := os.WriteFile(file, []byte(test), 0o644); err != nil || panels == 0 {
		t.Fatalf("%d status panels: %v", panels, err)
	}
	runPromtool(t, "", "test", "rules", file)
}

func BenchmarkMetrics(b *testing.B) {
	c := &wire.Calls{}
	for i := range 256 {
		n := wire.CallCount{Object: "object", Method: fmt.Sprint("method", i), Calls: 1000}
		for k := range 60 {
			n.Latency = append(n.Latency, uint64(k+40), 1000)
		}
		c.Counts = append(c.Counts, n)
	}
	for b.Loop() {
		m := &metrics{}
		m.node(&client.NodeStatus{Name: "n1"})
		m.calls(c) // ignore the error, which only reports a malformed latency histogram
		m.process()
		b.SetBytes(int64(len(m.text)))
	}
}
