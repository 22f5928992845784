package generate

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/internal/test/effort"
)

const goTypes = `
---@alias seconds number
---@class Node
---@field parent Node
---@field idle_timeout? number
---@field children Node[]
---@field tags? string[]
---@field ["x` + "`" + `y"] "a"|"b"
local T = object "t"
---@param pause seconds
---@param type? string[]
---@param Node Node
---@return number? seconds
---@return integer ...
function T.replicated:wait_for(pause, type, Node, ctx, err, o, string) end
function T.query:waitFor() end
function T.query:live(syncshLive, ...) end
function T.query:max_staleness() end
local L = object "t_live"
local N = object "new_t"
`

// goProgram is the source of a program that checks how the generated Go client decodes results into
// variables.
const goProgram = `package main

import (
	"context"
	"fmt"
	"time"
)

func _(ctx context.Context, limiter Ratelimiter, patience time.Duration) {
	limiter.Allow(ctx, "rule", "key", nil)
	limiter.Allow(ctx, "rule", "key", nil, nil)
	limiter.Allow(ctx, "rule", "key", nil, &patience)
}

// A program that spells out the options of release 0.15 still compiles.
func _(ctx context.Context, ledger Ledger) {
	ledger.Deposit(ctx, "a", 1, "key")
	ledger.Withdraw(ctx, "a", 1, "key")
	ledger.Transfer(ctx, "a", "b", 1, "key")
	ledger.Transfer(ctx, "a", "b", 1, "key", &LedgerPaymentOptions{Tag: new("books")})
	ledger.Configure(ctx, struct {
		KeyTtl *int64 "syncsh:\"key_ttl\""
		Keys   *int64 "syncsh:\"keys\""
	}{})
	ledger.ConfigureWithStatements(ctx, struct {
		KeyTtl     *int64 "syncsh:\"key_ttl\""
		Keys       *int64 "syncsh:\"keys\""
		Statements *bool  "syncsh:\"statements\""
	}{})
}

func main() {
	for _, values := range [][]any{{1.5, int64(2), int64(3)}, {}} {
		var d time.Duration
		var rest []int64
		err := syncshScan(values, []any{&d, syncshRest{&rest}})
		fmt.Println(d, rest, err)
	}
}
`

func TestGoWrappers(t *testing.T) {
	d := describe(t, marketScript, command.Script{Name: "paint.lua", Source: paintScript}, command.Script{Name: "names.lua", Source: awkwardNamesScript}, command.Script{Name: "t.lua", Source: goTypes})
	text, err := Go(d.Objects, signature.Read(&d), "main")
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"TryAcquire(ctx context.Context, name string, owner string, ttl time.Duration) (token *int64, holder *string, err error)",
		`"try_acquire", []any{name, owner, ttl.Seconds()}, &token, &holder)`,
		"func (o Lock) Live() LockLive {",
		"func (o LockLive) IsAcquired(ctx context.Context, name string) (_ LockLiveIsAcquired, err error)",
		"func (o LockLiveIsAcquired) Value(ctx context.Context) (owner *string, seconds time.Duration, token *int64, err error)",
		// The generator normally adds a method Live, which gives access to live queries. The object
		// T has a Lua method named "live", and that method must get the Go name Live instead.
		"func (o T) Live(ctx context.Context, ",
		"Reserve(ctx context.Context, seconds *time.Duration) (job *QueueJob, err error)",
		`"allow", syncshAppend([]any{name, key, n}, syncshEachSeconds(patience)),`,
		"pause time.Duration, type_ []string, node Node,",
		"IdleTimeout *time.Duration `syncsh:\"idle_timeout,seconds\"`",
		`syncsh:"children"`, `syncsh:"tags,omitempty"`,
		"func (o Ledger) Reverse(ctx context.Context, key string) (reversed bool, err error)",
		"func (o Ledger) Refund(ctx context.Context, paid string, amount int64, key string) ",
		"amount int64, key string, options ...*LedgerPaymentOptions)",
		"func (o Ledger) Statement(", "func (o Ledger) ConfigureWithStatements(", "func (o Ratelimiter) Reset(",
		"func (o Lock) Hold(", "func (o Pqueue) Consume(",
	} {
		if !strings.Contains(string(text), want) {
			t.Errorf("missing: %s", want)
		}
	}
	effort.Integration(t) // the rest compiles a program
	run := []string{"run"}
	for name, source := range map[string]string{"objects.go": string(text), "main.go": goProgram} {
		run = append(run, filepath.Join(filepath.Dir(t.TempDir()), name))
		if err := os.WriteFile(run[len(run)-1], []byte(source), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := exec.Command("go", run...).CombinedOutput(); string(out) != "1.5s [2 3] <nil>\n0s [] <nil>\n" {
		t.Errorf("%v\n%s", err, out)
	}
	if _, err := Go(nil, signature.Read(&d), "my-objects"); err == nil {
		t.Error("an invalid package name was accepted")
	}
}
