package clients

import (
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
)

const declaredScript = "../testdata/clients/declared.lua"

// The mirrors of all three clients have the forms that a schema declares, from the deploy that adds it and through
// any changes, also behind a relay. A query that is annotated with the same class is the reference.
func TestMirrorsHaveDeclaredForms(t *testing.T) {
	clienttest.Require(t)
	c := nodetest.NewCluster(t, 1, "--durability", "async")
	c.StartAll()
	c.AwaitHealthy(1)
	source, err := os.ReadFile(declaredScript)
	nodetest.NoError(t, err)
	untyped := filepath.Join(c.Dir, "declared.lua")
	nodetest.NoError(t, os.WriteFile(untyped, []byte(strings.Replace(string(source), `schema = "Board"`, "", 1)), 0o600))
	c.Syncsh("deploy", untyped, "--ignore", "idle-rule", "-c", c.Connect())

	dir, commands := clienttest.WriteClients(c, "declared")
	web := clienttest.StartProgram(c, dir, []string{nodetest.Binary, "web", "--addr", "127.0.0.1:0"}, "SYNCSH_CONNECT="+c.Connect())
	web.ReadLine() // the page's URL
	relay := strings.TrimPrefix(web.ReadLine(), "programs: ")
	var programs []*clienttest.Program
	for _, target := range []string{c.Connect(), relay} {
		for _, command := range commands {
			p := clienttest.StartProgram(c, dir, command, "SYNCSH_CONNECT="+target)
			p.ReadLine()
			programs = append(programs, p)
		}
	}
	ctx := t.Context()
	cl := c.Dial(ctx)
	mirror, err := cl.Mirror(ctx, client.MirrorOptions{Object: "board"})
	nodetest.NoError(t, err)
	c.Syncsh("deploy", declaredScript, "-c", c.Connect())

	for range 200 {
		_, err := cl.Call(ctx, "board", "change")
		nodetest.NoError(t, err)
		got, err := mirror.Get(ctx)
		nodetest.NoError(t, err)
		want, err := cl.Query(ctx, "board", "all")
		nodetest.NoError(t, err)
		if !reflect.DeepEqual(got, want[0]) {
			t.Fatalf("the mirror has\n%#v\nand the query returns\n%#v", got, want[0])
		}
	}
	if got, _ := mirror.Get(ctx, "fixed"); !reflect.DeepEqual(got, map[any]any{int64(1): "a", int64(2): "b"}) {
		t.Errorf("a table<integer, string> is %#v", got)
	}
	for _, p := range programs {
		p.SendLine("")
		if got := p.ReadLine(); got != "ok" {
			t.Errorf("%s printed %q", p.Name, got)
		}
	}
}

// A Go client of the last release reads and follows such tables.
func TestReleasedClientWatchesDeclaredForms(t *testing.T) {
	released := nodetest.LastRelease(t)
	c := nodetest.NewCluster(t, 1, "--durability", "async")
	c.StartAll()
	c.AwaitHealthy(1)
	c.Syncsh("deploy", declaredScript, "-c", c.Connect())
	if out, err := exec.Command(released, "eval", "--json", "-c", c.Connect(), "board:all().byid").CombinedOutput(); string(out) != "{}\n" {
		t.Errorf("an empty map is %q: %v", out, err)
	}
	watch := clienttest.StartProgram(c, c.Dir, []string{released, "watch", "--json", "-c", c.Connect(), "board.byid"})
	if got := watch.ReadLine(); !strings.Contains(got, `"value":{}`) {
		t.Errorf("the initial value is %s", got)
	}
	c.Syncsh("eval", "-c", c.Connect(), "for _ = 1, 100 do board:change() end")
	if got := watch.ReadLine(); !strings.Contains(got, `"kind":"change"`) {
		t.Errorf("the first change is %s", got)
	}
}

// A refusal by a built-in object is false in an "if", although it has several results.
func TestClientsTestVerdicts(t *testing.T) {
	runLocalPrograms(t, "verdicts", "../../../../scripts/lock.lua", "kv", "ratelimiter", "semaphore")
}
