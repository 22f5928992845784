package helpers

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// A requester makes the requests of one check, through the proxies.
type requester struct {
	*helperRun
	ctx    context.Context
	client *client.Client
	http   clienttest.HTTPUser
}

// checkRequests repeats each check until ctx is done. Each must pass at least once.
func (r *helperRun) checkRequests(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	for name, check := range map[string]func(q requester, n int64) error{
		"HTTP write":      requester.writeOverHTTP,
		"HTTP read":       requester.readOverHTTP,
		"HTTP batch":      requester.sendBatch,
		"HTTP deploy":     requester.changeObjectsWithKeys,
		"named arguments": requester.callWithNamedArguments,
		"syncsh call":     requester.callFromCommandLine,
		"rollback":        requester.rollBack,
		"deploy":          requester.changeObjects,
		"DeployOver":      requester.raceDeploys,
		"resumed events":  requester.resumeAfterRead,
		"backup":          requester.backUp,
	} {
		q := requester{helperRun: r, ctx: ctx, http: clienttest.HTTPUser{Client: r.newHTTPClient(), Name: "root", Secret: r.rootSecret}}
		q.client = nodetest.Dial(r.T.Context(), r.T, client.Config{Addrs: r.proxyAddrs, KeyFile: r.Key})
		running.Go(func() { q.repeat(name, check) })
	}
}

func (q requester) repeat(name string, check func(requester, int64) error) {
	defer q.client.Close()
	defer q.http.Client.CloseIdleConnections()
	passed := 0
	var n int64
	attempt := func() {
		n++
		switch err := check(q, n); {
		case err == nil:
			passed++
		case errors.Is(err, clienttest.ErrInconclusive), client.CodeOf(err) == client.CodeTimeout, client.CodeOf(err).Repeatable():
		default:
			q.T.Errorf("%s: attempt %d at %s: %v", name, n, time.Now().Format(recordTime), err)
		}
		time.Sleep(rand.N(2*time.Second + 4*pace()))
	}
	for q.ctx.Err() == nil {
		attempt()
	}
	// On a busy host, faults may have interrupted every attempt.
	afterFaults, cancel := context.WithTimeout(q.T.Context(), 3*recoveryTimeout)
	defer cancel()
	for q.ctx = afterFaults; passed == 0 && q.ctx.Err() == nil; {
		attempt()
	}
	if passed == 0 {
		q.T.Errorf("%s: no attempt was conclusive", name)
	}
}

// newHTTPClient returns a client with connections of its own.
func (r *helperRun) newHTTPClient() *http.Client {
	roots := x509.NewCertPool()
	if cert, err := os.ReadFile(r.cert); err == nil {
		roots.AppendCertsFromPEM(cert)
	}
	return &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}
}

func (r *helperRun) url(addr, path string) string {
	if r.Key == "" {
		return "http://" + addr + path
	}
	return "https://" + addr + path
}

// send makes a request to a random node, which gives up on it before the test does.
func (q requester) send(method, path, body string, key ...string) clienttest.HTTPResponse {
	addr := q.proxyAddrs[rand.IntN(len(q.proxyAddrs))]
	return q.http.Send(q.ctx, method, q.url(addr, path+"?timeout=2s"), body, key...)
}

// run runs a command that starts at a random node, and returns its output and exit code.
func (q requester) run(args ...string) (output string, exitCode int) {
	first := rand.IntN(len(q.proxyAddrs))
	addrs := strings.Join(slices.Concat(q.proxyAddrs[first:], q.proxyAddrs[:first]), ",")
	cmd := exec.Command(nodetest.Binary, slices.Concat(args[:1], []string{"--timeout", "3s", "-c", addrs}, args[1:])...)
	cmd.Env = append(os.Environ(), "SYNCSH_KEY_FILE="+q.Key)
	out, _ := cmd.CombinedOutput()
	return string(out), cmd.ProcessState.ExitCode()
}

// The exit codes of a command that has met a fault.
const exitNoLeader, exitTimeout = 3, 4

func (q requester) recordWrite(outcome, writer string, n int64, text string) {
	q.addRecords(record{time.Now(), "test", outcome, writer, n, text})
}

func (q requester) recordRead(how string, tick int64, began time.Time) {
	q.addRecords(record{time.Now(), "test", "fresh", how, tick, fmt.Sprintf("%.6f", float64(began.UnixMicro())/1e6)})
}

// writeOverHTTP calls without an idempotency key. The status and "happened" must tell the truth.
func (q requester) writeOverHTTP(n int64) error {
	response := q.send("POST", "/v1/call/probe/write", fmt.Sprintf(`["http", %d]`, n))
	switch {
	case response.Status == http.StatusOK:
		q.recordWrite("wrote", "http", n, "")
	case response.Status == http.StatusServiceUnavailable && strings.Contains(response.Body, `"happened":false`):
		q.recordWrite("refused", "http", n, response.Body)
	case response.Status == http.StatusGatewayTimeout && strings.Contains(response.Body, `"happened":null`), response.Status == 0:
		q.recordWrite("unknown", "http", n, response.Body)
	default:
		return fmt.Errorf("got %+v", response)
	}
	return response.Err()
}

func (q requester) readOverHTTP(int64) error {
	began := time.Now()
	var result struct{ Values []struct{ Up int64 } }
	if err := q.send("GET", "/v1/call/probe/both", "").Decode(&result); err != nil {
		return err
	}
	q.recordRead("HTTP query", result.Values[0].Up, began)
	return nil
}

// sendBatch puts a query between two writes. It must see the first, and not the second.
func (q requester) sendBatch(n int64) error {
	lines := fmt.Sprintf(`["probe","write","batch",%d]`+"\n"+`["probe","has","batch",%[1]d]`+"\n"+`["probe","write","batch",%d]`, 2*n, 2*n+1)
	response := q.send("POST", "/v1/calls", lines)
	if err := response.Err(); err != nil {
		return err
	}
	results := strings.Split(response.Body, "\n")
	if len(results) < 2 || !strings.HasPrefix(results[0], `{"values"`) || !strings.HasPrefix(results[1], `{"values"`) {
		return clienttest.ErrInconclusive
	}
	if !strings.HasPrefix(results[1], `{"values":[true,false]`) {
		return fmt.Errorf("the query returned %s", results[1])
	}
	return nil
}

// changeObjectsWithKeys deploys, creates and drops over HTTP, and sends each request until two
// responses have arrived. A second execution would fail, or report no new object.
func (q requester) changeObjectsWithKeys(n int64) error {
	var opened struct{ Session uint64 }
	if err := q.send("POST", "/v1/session", "").Decode(&opened); err != nil {
		return err
	}
	name := fmt.Sprint("keyed", n)
	for i, step := range []struct{ method, path, body, want string }{
		{"PUT", "/v1/scripts/" + name + ".lua", fmt.Sprintf("object %q", name), name + ": new"},
		{"PUT", "/v1/objects/" + name + "_1", fmt.Sprintf(`{"prototype":%q}`, name), ""},
		{"DELETE", "/v1/objects/" + name + "_1", "", ""},
		{"DELETE", "/v1/objects/" + name, "", ""},
	} {
		for responses := 0; responses < 2; {
			response := q.send(step.method, step.path, step.body, fmt.Sprint(opened.Session, ".", i+1))
			switch err := response.Err(); {
			case err == nil && strings.Contains(response.Body, step.want):
				responses++
			case !errors.Is(err, clienttest.ErrInconclusive):
				return fmt.Errorf("%s %s: got %+v", step.method, step.path, response)
			case response.Status == http.StatusConflict || q.ctx.Err() != nil: // the session has expired
				return err
			default:
				time.Sleep(200 * time.Millisecond)
			}
		}
	}
	return nil
}

// changeObjects is like changeObjectsWithKeys for the Go client, which retries by itself.
func (q requester) changeObjects(n int64) error {
	name := fmt.Sprint("once", n)
	report, _, err := q.client.Deploy(q.ctx, []client.Script{{Name: name + ".lua", Source: fmt.Sprintf("object %q", name)}})
	if err != nil {
		return err
	}
	if !strings.Contains(strings.Join(report, "\n"), name+": new") {
		return fmt.Errorf("the deploy of a new object reported %q", report)
	}
	if err := q.client.Create(q.ctx, name+"_1", name); err != nil {
		return err
	}
	for _, object := range []string{name + "_1", name} {
		if err := q.client.Drop(q.ctx, object); err != nil {
			return err
		}
	}
	return q.changeSetting(n)
}

// changeSetting checks that no earlier change of a setting has run after the latest.
func (q requester) changeSetting(n int64) error {
	const setting = "dead_after"
	want := float64(3600 + n)
	if err := q.client.SetSetting(q.ctx, setting, want); err != nil {
		return err
	}
	time.Sleep(time.Second)
	settings, err := q.client.Settings(q.ctx)
	for _, s := range settings {
		if s.Name == setting && s.Value != want {
			return fmt.Errorf("%s is %v after it was set to %v", setting, s.Value, want)
		}
	}
	return err
}

// callWithNamedArguments swaps a method's parameters. Every node must then use the new order.
func (q requester) callWithNamedArguments(n int64) error {
	parameters := []string{"a, b", "b, a"}[n%2]
	source := fmt.Sprintf(`local N = object "named" function N.replicated:first(%s) return a, b end`, parameters)
	if _, _, err := q.client.Deploy(q.ctx, []client.Script{{Name: "named.lua", Source: source}}); err != nil {
		return err
	}
	var result struct{ Values []string }
	if err := q.send("POST", "/v1/call/named/first", `{"a":"a","b":"b"}`).Decode(&result); err != nil {
		return err
	}
	if !slices.Equal(result.Values, []string{"a", "b"}) {
		return fmt.Errorf("first(%s) got a, b = %v", parameters, result.Values)
	}
	return nil
}

// callFromCommandLine writes and reads with syncsh call. Its exit code must tell the truth.
func (q requester) callFromCommandLine(n int64) error {
	output, code := q.run("call", "probe", "write", "cli", fmt.Sprint(n))
	outcome, expected := map[int]string{0: "wrote", exitNoLeader: "refused", exitTimeout: "unknown"}[code]
	if !expected {
		return fmt.Errorf("exit code %d: %s", code, output)
	}
	q.recordWrite(outcome, "cli", n, output)

	began := time.Now()
	var pair struct{ Up int64 }
	if output, code = q.run("call", "--json", "probe", "both"); code != 0 {
		return clienttest.ErrInconclusive
	}
	if err := json.Unmarshal([]byte(output), &pair); err != nil {
		return fmt.Errorf("%w: %s", err, output)
	}
	q.recordRead("syncsh call", pair.Up, began)
	return nil
}

// rollBack lets a rollback race with a deploy. A script must never run with another deploy's module.
func (q requester) rollBack(n int64) error {
	deploy := func(version int64) error {
		_, _, err := q.client.Deploy(q.ctx, []client.Script{
			{Name: "money.lua", Source: fmt.Sprint("return ", version)},
			{Name: "shop.lua", Source: fmt.Sprintf(`local money, S = require("money"), object "shop" function S.query:versions() return %d, money end`, version)},
		})
		return err
	}
	if err := deploy(2 * n); err != nil {
		return err
	}
	var rolling sync.WaitGroup
	var code int
	rolling.Go(func() { _, code = q.run("deploy", "--previous", "shop") })
	time.Sleep(rand.N(time.Second))
	deploy(2*n + 1) // whatever its outcome, the versions must match
	rolling.Wait()
	versions, err := q.client.Query(q.ctx, "shop", "versions")
	switch {
	case err != nil:
		return err
	case versions[0] != versions[1]:
		return fmt.Errorf("shop of deploy %d runs with money of deploy %d", versions...)
	case code != 0:
		return clienttest.ErrInconclusive
	}
	return nil
}

// raceDeploys makes two deploys over the same script at once. One must succeed, and the other
// find a conflict; a retry must not conflict with its own first attempt.
func (q requester) raceDeploys(n int64) error {
	script := func(text string) []client.Script {
		return []client.Script{{Name: "raced.lua", Source: fmt.Sprintf("return %q", fmt.Sprint(text, n))}}
	}
	if _, _, err := q.client.Deploy(q.ctx, script("base")); err != nil {
		return err
	}
	var racing sync.WaitGroup
	var errs [2]error
	for i := range errs {
		racing.Go(func() {
			_, _, errs[i] = q.client.Lane(strconv.Itoa(i)).DeployOver(q.ctx, script("base"), script(strconv.Itoa(i)+"/"))
		})
	}
	racing.Wait()
	for _, err := range errs {
		if err != nil && !errors.Is(err, client.ErrConflict) {
			return err
		}
	}
	if (errs[0] == nil) == (errs[1] == nil) {
		return fmt.Errorf("the deploys returned %v and %v", errs[0], errs[1])
	}
	return nil
}

// resumeAfterRead reads the number of ticks, and a while later follows the events from that read.
func (q requester) resumeAfterRead(int64) error {
	tick, index, err := q.client.GetWithIndex(q.ctx, "probe", "pair", "up")
	if err != nil {
		return err
	}
	time.Sleep(rand.N(helperTTL))
	for e, err := range q.client.Watch(q.ctx, client.WatchOptions{Topic: "tick", Resume: true, From: index, OnOutage: func(error) {}}) {
		if err == nil && e.Event.Values[0] != tick.(int64)+1 {
			return fmt.Errorf("read tick %d, and then got the event of tick %d", tick, e.Event.Values[0])
		}
		return err
	}
	return clienttest.ErrInconclusive
}

// backUp checks that a backup includes a call that was just acknowledged by another node.
func (q requester) backUp(n int64) error {
	time.Sleep(helperTTL / 2) // snapshots are costly
	var written struct{ Index uint64 }
	if err := q.send("POST", "/v1/call/probe/write", fmt.Sprintf(`["backup", %d]`, n)).Decode(&written); err != nil {
		return err
	}
	file, err := os.Create(filepath.Join(q.Dir, "check.snap"))
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := q.client.Backup(q.ctx, file, nil)
	switch {
	case client.CodeOf(err) == client.CodeNotFound: // every attempt lost its connection
		return clienttest.ErrInconclusive
	case err == nil && info.Index < written.Index:
		return fmt.Errorf("it has index %d, but index %d was acknowledged before it began", info.Index, written.Index)
	}
	return err
}
