package page

import (
	"context"
	"fmt"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/webui/play"
)

// A write that arrives twice runs once, and its repetition has an unknown outcome. Other requests just run again.
func TestRepeatedRequests(t *testing.T) {
	t.Parallel()
	admin, _ := startShop(t)
	c := openConsole(t, admin)
	const fill = `"op": "call", "call": {"object": "shop", "method": "fill", "args": [{"text": "1", "syntax": "lua"}], "dryRun": %v}`
	ask := func(world, sequence int, fields string) string {
		return string(c.Ask(t.Context(), fmt.Appendf(nil, `{"world": %d, "sequence": %d, %s}`, world, sequence, fields)))
	}
	const unknown = `"unknown":true`
	sequence := 100
	for fields, writes := range map[string]bool{
		fmt.Sprintf(fill, false):                 true,
		fmt.Sprintf(fill, true):                  false,
		`"op": "edit"`:                           true,
		`"op": "edit", "edit": {"dryRun": true}`: false,
		`"op": "deploy", "name": "shop.lua"`:     true,
		`"op": "review", "name": "shop.lua"`:     false,
		`"op": "move"`:                           false,
	} {
		sequence-- // each was overtaken by those before it
		if got := ask(1, sequence, fields); strings.Contains(got, unknown) {
			t.Errorf("%s: got %s at first, want a known outcome", fields, got)
		}
		if got := ask(1, sequence, fields); strings.Contains(got, unknown) != writes {
			t.Errorf("%s: got %s when repeated; want an unknown outcome: %v", fields, got, writes)
		}
	}

	// A reloaded page uses the same numbers.
	ask(0, 1, `"op": "new"`)
	ask(2, sequence, fmt.Sprintf(fill, false))
	count, problem := requestView[outcome](t, c, consoleRequest{Op: "call", Call: call{Object: "shop", Method: "count"}})
	if got := fmt.Sprint(count.Results); got != "[2]" {
		t.Errorf("got %s orders and the error %q, want one from each page", got, problem)
	}
}

// resending delivers each write twice, and loses the first response.
type resending struct{ Asked }

var writeOp = regexp.MustCompile(`"op":"(input|call|deploy)"`)

func (r resending) Ask(ctx context.Context, request []byte) []byte {
	if writeOp.Match(request) {
		r.Asked.Ask(ctx, request)
	}
	return r.Asked.Ask(ctx, request)
}

func browseResending(t *testing.T, kind Kind, backend Asked) *browser {
	s := httptest.NewServer(Handler(kind, resending{backend}, "SECRET"))
	t.Cleanup(s.Close)
	b := openBrowser(t, s.URL+"/#SECRET", 1280, 900, false)
	b.awaitTrue(`$("over").hidden`)
	return b
}

// checkCount enters a statement at the prompt, and then compares the value of an expression.
func (b *browser) checkCount(statement, expression, want string) {
	b.t.Helper()
	b.fill("input", statement+` print("ent" .. "ered")`)
	b.pressKey("Enter", 13)
	b.awaitText("out", "entered")
	b.fill("input", `"count=" .. `+expression)
	b.pressKey("Enter", 13)
	if got := b.await(`/count=(\d+)/.exec($("out").innerText)[1]`); got != want {
		b.t.Errorf("%s is %v, want %s", expression, got, want)
	}
}

// The console's form, editor and prompt each act once although the browser sends their requests twice.
func TestConsoleWithResentRequests(t *testing.T) {
	t.Parallel()
	requireBrowser(t)
	admin, _ := startShop(t)
	b := browseResending(t, Running, newConsole(t, admin))
	b.eval(`location.hash = "#/methods/shop?method=fill"`)
	b.await(`$("form").querySelector("textarea").value = "10"`)
	b.clickButton("form", "Call")
	b.awaitText("result", "Outcome unknown")
	b.checkCount("shop:fill(1)", "shop:count()", "11")

	b.click(`$("new")`)
	b.clickButton("editor", "Deploy ...")
	b.clickButton("review", "Deploy")
	b.awaitText("said", "Outcome unknown")
}

// So does the playground's prompt.
func TestPlaygroundWithResentRequests(t *testing.T) {
	t.Parallel()
	requireBrowser(t)
	p := must(play.New(play.Default(), 0))
	t.Cleanup(p.Close)
	browseResending(t, Play, p).checkCount("counter:inc(1)", "counter:get()", "1")
}
