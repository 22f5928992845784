package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
)

const declaredScript = "testdata/clients/declared.lua"

// The mirrors of all three clients have the forms that a schema declares, from the deploy that adds it and through
// any changes, also behind a relay. A query that is annotated with the same class is the reference.
func TestMirrorsHaveDeclaredForms(t *testing.T) {
	needClients(t)
	c := newCluster(t, 1, "--durability", "async")
	c.startAll()
	c.awaitHealthy(1)
	source, err := os.ReadFile(declaredScript)
	noError(t, err)
	untyped := filepath.Join(c.dir, "declared.lua")
	noError(t, os.WriteFile(untyped, []byte(strings.Replace(string(source), `schema = "Board"`, "", 1)), 0o600))
	c.syncsh("deploy", untyped, "-c", c.connect())

	dir, commands := c.writeClients("declared")
	web := c.startProgram(dir, []string{binary, "web", "--addr", "127.0.0.1:0"}, "SYNCSH_CONNECT="+c.connect())
	web.readLine() // the page's URL
	relay := strings.TrimPrefix(web.readLine(), "programs: ")
	var programs []*program
	for _, target := range []string{c.connect(), relay} {
		for _, command := range commands {
			p := c.startProgram(dir, command, "SYNCSH_CONNECT="+target)
			p.readLine()
			programs = append(programs, p)
		}
	}
	ctx := t.Context()
	cl := c.dial(ctx)
	mirror, err := cl.Mirror(ctx, client.MirrorOptions{Object: "board"})
	noError(t, err)
	c.syncsh("deploy", declaredScript, "-c", c.connect())

	for range 200 {
		_, err := cl.Call(ctx, "board", "change")
		noError(t, err)
		got, err := mirror.Get(ctx)
		noError(t, err)
		want, err := cl.Query(ctx, "board", "all")
		noError(t, err)
		if !reflect.DeepEqual(got, want[0]) {
			t.Fatalf("the mirror has\n%#v\nand the query returns\n%#v", got, want[0])
		}
	}
	if got, _ := mirror.Get(ctx, "fixed"); !reflect.DeepEqual(got, map[any]any{int64(1): "a", int64(2): "b"}) {
		t.Errorf("a table<integer, string> is %#v", got)
	}
	for _, p := range programs {
		p.sendLine("")
		if got := p.readLine(); got != "ok" {
			t.Errorf("%s printed %q", p.name, got)
		}
	}
}

// A Go client of the last release knows nothing of forms, and still reads and follows such tables.
func TestReleasedClientWatchesDeclaredForms(t *testing.T) {
	released := lastRelease(t)
	c := newCluster(t, 1, "--durability", "async")
	c.startAll()
	c.awaitHealthy(1)
	c.syncsh("deploy", declaredScript, "-c", c.connect())
	if out, err := exec.Command(released, "eval", "--json", "-c", c.connect(), "board:all().byid").CombinedOutput(); string(out) != "{}\n" {
		t.Errorf("an empty map is %q: %v", out, err)
	}
	watch := c.startProgram(c.dir, []string{released, "watch", "--json", "-c", c.connect(), "board.byid"})
	if got := watch.readLine(); !strings.Contains(got, `"value":{}`) {
		t.Errorf("the initial value is %s", got)
	}
	c.syncsh("eval", "-c", c.connect(), "for _ = 1, 100 do board:change() end")
	if got := watch.readLine(); !strings.Contains(got, `"kind":"change"`) {
		t.Errorf("the first change is %s", got)
	}
}

// A refusal by a built-in object is false in an "if", although it has several results.
func TestClientsTestVerdicts(t *testing.T) {
	runLocalPrograms(t, "verdicts", "../../../scripts/lock.lua", "kv", "ratelimiter", "semaphore")
}
