package page

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/load"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
	"github.com/syncsh/syncsh/scripts"
)

// confirm applies the change in the dialog, waits for its report, and closes the dialog.
func (b *browser) confirm(verb, report string) {
	b.t.Helper()
	b.clickButton("change", verb)
	b.awaitText("change-report", report)
	b.clickButton("change", "Close")
}

// An operator cancels, revives and forgets jobs, and sees the ttls of a kv. Neither object can be edited.
// A queue from before the method list still shows its jobs.
func TestConsoleManagesJobs(t *testing.T) {
	requireBrowser(t)
	t.Parallel()
	admin, login := startShop(t)
	cluster.DeployBuiltins(t, admin, "queue", "kv")
	old, _ := scripts.Get("pqueue.lua")
	deployScript(t, admin, old.Name, strings.NewReplacer(":list(", ":no_list(", ":delayed(", ":no_delayed(", ":remove(", ":no_remove(").Replace(scripts.Standalone(old).Source))
	must(admin.ExecLua(t.Context(), `
		queue:configure({tries = 1})
		for i = 1, 63 do queue:put({mail = i}) pqueue:put({mail = i}, 1) end
		queue:fail(queue:reserve().receipt) queue:fail(queue:reserve().receipt) queue:reserve(600)
		queue:add("remind", {key = '") --', delay = 7200})
		kv:put("session", "ann", 630) kv:set("colour", "blue")`))
	b := browseConsole(t, newConsole(t, admin), 1280, 720, false)

	b.clickButton("rows", "data")
	b.awaitText("rows", "key\tttl\tvalue\tcolour\t\"blue\"\tsession\t")
	b.awaitTrue(`/^(10|[5-9]) min$/.test($("rows").rows[2].cells[1].textContent)`)
	b.checkFitsWindow("ttl")
	b.clickButton("rows", "session")
	b.awaitText("value-kind", "expires in")
	b.await(`import("/console/tools.js").then(m => m.traits)`)
	if got := b.buttons("tools"); got != "" {
		t.Errorf("a built-in object offers %v", got)
	}

	b.clickButton("objects", "queue")
	b.awaitText("states", "ready 60reserved 1delayed 1dead 2")
	b.clickButton("jobs", "Next")
	b.awaitText("job-rows", "{mail = 63}")
	b.clickButton("states", "delayed 1")
	b.awaitText("job-rows", "remind")
	b.clickButton("job-rows", "Cancel job")
	b.awaitText("change-shown", "remind")
	b.checkFitsWindow("cancel")
	b.clickButton("change", "Cancel job")
	b.clickButton("change", "Close")
	b.clickButton("states", "dead 2")
	b.awaitText("job-rows", "{mail = 1}")
	b.checkFitsWindow("jobs")
	for _, step := range [][2]string{{"Revive", "ready 61reserved 1delayed 0dead 1"}, {"Forget", "ready 61reserved 1delayed 0dead 0"}} {
		b.clickButton("job-rows", step[0])
		b.clickButton("change", step[0])
		b.clickButton("change", "Close")
		b.awaitText("states", step[1])
	}

	b.visit("jobs/pqueue")
	b.awaitText("states", "ready 63reserved 0dead 0")
	b.clickButton("jobs", "Next")
	b.awaitText("job-rows", "{mail = 63}")
	b.awaitText("jobs-hint", "too old")
	b.checkNoConsoleErrors()

	c := openConsole(t, login("read:queue", "call:queue.revive"))
	if list, problem := requestView[jobList](t, c, consoleRequest{Op: "jobs", Name: "queue", State: stateDead}); fmt.Sprint(list.Actions) != "[revive]" {
		t.Errorf("a user who may only revive: got %+v %s", list, problem)
	}
}

// An operator reads why jobs died, pauses the queue, and revives and purges more jobs than one call handles.
// No action reaches further than its dialog showed.
func TestConsoleHandlesAFailingQueue(t *testing.T) {
	requireBrowser(t)
	t.Parallel()
	for name, width := range map[string]int{"queue": 1280, "pqueue": 375} {
		t.Run(name, func(t *testing.T) {
			admin, _ := startShop(t)
			cluster.DeployBuiltins(t, admin, name)
			exec := func(code string) { must(admin.ExecLua(t.Context(), "local q = "+name+" "+code)) }
			exec(`q:configure({dead = 5000, capacity = 5000})`)
			for batch := range 4 {
				exec(fmt.Sprintf(`for i = %d, %[1]d + 299 do
					q:add({to = "customer" .. i .. "@example.com", subject = "Your order has been shipped"}, {key = "mail/" .. i})
					local receipt = q:reserve().receipt
					q:explain(receipt, "SMTPError: 550 <b>mailbox</b> unavailable")
					q:give_up(receipt)
				end`, 300*batch))
			}
			exec(`q:add("first", {key = "mail/7"})`)
			b := browseConsole(t, newConsole(t, admin), width, 720, false)

			b.clickButton("job-rows", "Cancel job")
			b.awaitText("change-shown", "first")
			exec(`q:ack(q:reserve().receipt) q:add("second", {key = "mail/7"})`)
			b.confirm("Cancel job", "Nothing was changed: job")
			b.awaitText("job-rows", "second")

			b.clickButton("queue-actions", "Pause")
			b.confirm("Pause", "Applied")
			b.awaitText("paused", "paused")
			b.clickButton("states", "dead 1,200")
			b.awaitText("job-rows", "550 <b>mailbox</b> unavailable")
			b.awaitTrue(`Math.abs(new Date($("job-rows").querySelector("[data-label=failed]").textContent) - Date.now()) < 7200e3`)
			b.awaitTrue(`(([value, buttons]) => buttons.right <= innerWidth && (buttons.top >= value.bottom || buttons.left >= value.right - 1))
				([...$("job-rows").rows[1].cells].slice(-2).map(cell => cell.getBoundingClientRect()))`)
			b.checkFitsWindow(name + "-dead")
			b.clickButton("queue-actions", "Revive all")
			b.awaitText("change-title", "Revive 1,200 dead jobs")
			b.confirm("Revive all", "Revived 1,199 jobs. 1 job is dead.") // its key is taken
			b.awaitText("states", "ready 1,200")
			b.clickButton("queue-actions", "Revive all")
			b.confirm("Revive all", "Nothing was changed")
			b.clickButton("job-rows", "Revive")
			b.confirm("Revive", "Nothing was changed")

			b.clickButton("states", "ready 1,200")
			b.clickButton("job-rows", "Cancel job")
			b.confirm("Cancel job", "Applied")
			b.awaitText("states", "ready 1,199")
			b.clickButton("queue-actions", "Purge")
			b.awaitText("change-title", "Purge 1,199 ready jobs")
			b.checkFitsWindow(name + "-purge")
			b.eval(`$("apply").click(); $("change").close()`)
			b.awaitText("out", "Purged 1,000 jobs. 199 jobs are ready.")
			b.awaitText("states", "ready 199")
			b.clickButton("queue-actions", "Purge")
			exec(`q:add("late")`)
			b.confirm("Purge", "Purged 199 jobs. 1 job is ready.")
			b.awaitText("job-rows", "late")
			b.clickButton("queue-actions", "Resume")
			b.confirm("Resume", "Applied")
			b.awaitTrue(`$("paused").hidden`)
			b.checkNoConsoleErrors()
		})
	}
}

// Jobs that wait for a retry are counted and listed by themselves, with or without a key, whatever else the queue holds.
func TestConsoleFindsRetries(t *testing.T) {
	requireBrowser(t)
	t.Parallel()
	admin, login := startShop(t)
	cluster.DeployBuiltins(t, admin, "queue")
	must(admin.ExecLua(t.Context(), `
		for i = 1, 70 do queue:add("held") queue:reserve(3600) queue:add("later", {delay = 600}) end
		for i = 1, 60 do
			queue:add("mail " .. i, {key = i % 2 == 0 and "key" .. i or nil})
			local receipt = queue:reserve().receipt
			queue:explain(receipt, "bounce " .. i)
			queue:fail(receipt, 3600 + i)
		end`))
	b := browseConsole(t, newConsole(t, admin), 1280, 720, false)
	b.awaitText("queue-actions", "Retry now")
	b.clickButton("states", "retrying 60")
	const errors = `[...$("job-rows").querySelectorAll("[data-label=error]")].map(td => td.textContent.slice(7)).join()`
	b.awaitTrue(errors + ` === Array.from({length: 50}, (_, i) => i + 1).join()`)
	b.checkFitsWindow("retrying")
	b.clickButton("jobs", "Next")
	b.awaitTrue(errors + ` === "51,52,53,54,55,56,57,58,59,60"`)
	for _, left := range []string{"59", "58"} { // a job of each kind
		b.clickButton("job-rows", "Cancel job")
		b.confirm("Cancel job", "Applied")
		b.awaitText("states", "retrying "+left)
	}
	b.clickButton("queue-actions", "Retry now")
	b.confirm("Retry now", "Ended the backoff of 58 jobs.")
	b.awaitText("states", "ready 58reserved 70delayed 70retrying 0")
	b.checkNoConsoleErrors()

	c := openConsole(t, login("read:queue.qsize,queue.delayed,queue.list"))
	if list, problem := requestView[jobList](t, c, consoleRequest{Op: "jobs", Name: "queue", State: stateReady}); len(list.Jobs) != rowsPerPage {
		t.Errorf("a user who may only run queries: got %d jobs and the problem %q", len(list.Jobs), problem)
	}
}

// An operator retries one failed timer and discards another, each in its row. A reader is offered neither.
func TestConsoleResolvesFailedTimers(t *testing.T) {
	requireBrowser(t)
	t.Parallel()
	admin, login := startShop(t)
	for id := 1; id <= 3; id++ {
		must(admin.Call(t.Context(), "shop", "later", 0, "ship", id))
	}
	b := browseConsole(t, newConsole(t, admin), 1280, 720, false)
	b.visit("timers")
	b.awaitText("failed", "shop:ship(3)")
	b.checkFitsWindow("failed-timers")
	must(admin.Call(t.Context(), "shop", "fill", 3))
	must(admin.ExecLua(t.Context(), `for _, order in ipairs(shop.orders) do order.state = "open" end`))
	for _, step := range [][2]string{{"Retry", "shop:ship(1)"}, {"Discard", "shop:ship(2)"}} {
		b.clickButton("failed", step[0])
		b.awaitText("change-shown", step[1])
		b.confirm(step[0], "Applied")
		b.awaitTrue(fmt.Sprintf(`!$("failed").textContent.includes(%q)`, step[1]))
	}
	b.awaitText("pending-note", "None.")
	checkLua(t, admin, `shop.orders[1].state == "shipped" and shop.orders[2].state == "open"`)

	reader := browseConsole(t, newConsole(t, login("read")), 1280, 720, false)
	reader.visit("timers")
	reader.awaitText("failed", "shop:ship(3)")
	if got := reader.buttons("failed"); got != "" {
		t.Errorf("a reader is offered %v", got)
	}

	b.mustCall("Page.bringToFront", nil, nil)
	b.clickButton("failed", "Discard")
	must(admin.DiscardTimers(t.Context(), client.AllTimers))
	b.confirm("Discard", "nothing was changed")
	b.checkNoConsoleErrors()
}

// The next row of an index is listed among the timers. Rows that fail are counted, and can be retried there, but not discarded.
func TestConsoleShowsDeadlines(t *testing.T) {
	requireBrowser(t)
	t.Parallel()
	admin, _ := startShop(t)
	const club = `local Club = object("club", {indexes = {plans = {by_due = {"due", fire = "renew"}}}})
function Club:init() self.plans = {ann = {due = 1, frozen = true}, al = {due = 2, frozen = true}, bob = {due = 4e9}} end
---@private
function Club.replicated:renew(name)
  assert(not self.plans[name].frozen, "the card is frozen")
  self.plans[name] = nil
end`
	if _, _, err := admin.Deploy(t.Context(), []client.Script{{Name: "club.lua", Source: club}}); err != nil {
		t.Fatal(err)
	}
	b := browseConsole(t, newConsole(t, admin), 1280, 720, false)
	b.visit("timers")
	b.awaitText("failed", "the card is frozen; this is the latest failure, and 2 rows wait for a retry\tRetried automatically.")
	b.awaitText("pending", "Rows have failed")
	b.checkFitsWindow("failed-rows")
	if got := b.buttons("failed"); got != "Retry" {
		t.Errorf("the failing rows are offered %q, expected only Retry", got)
	}
	b.clickButton("failed", "Retry")
	b.awaitText("change-title", "Retry the rows?")
	b.awaitTrue(`!/\d{16}/.test(document.body.innerText)`)
	b.confirm("Retry", "Applied")
	must(admin.ExecLua(t.Context(), "club.plans.ann, club.plans.al = nil, nil"))
	b.awaitText("pending", `club:renew("bob")`)
	b.awaitText("pending", "row")
	b.checkNoConsoleErrors()
}

// A loaded object is held. Its timer can only be discarded, and its hold only be retried.
func TestConsoleShowsHolds(t *testing.T) {
	requireBrowser(t)
	t.Parallel()
	admin, _ := startShop(t)
	const bell = `local Bell = object "bell"
function Bell:init() after(0, "ring") end
function Bell.replicated:ring() end`
	scripts := []client.Script{{Name: "bell.lua", Source: bell}}
	if _, _, err := admin.Deploy(t.Context(), scripts); err != nil {
		t.Fatal(err)
	}
	source := luafsm.NewCurrent(luafsm.Options{})
	batch := command.AppendBatch(nil, command.BatchHead{}, command.AppendDeploy(nil, 0, 0, scripts))
	source.Apply(raft.Entry{Index: 1, Span: 1, Kind: raft.EntryBatch, Data: batch}, &luafsm.Results{})
	overdue := must(load.Take(source, []string{"bell"}))
	overdue.Plan.Replace = true
	must(overdue.Run(t.Context(), admin))

	b := browseConsole(t, newConsole(t, admin), 1280, 720, false)
	b.visit("timers")
	b.awaitText("failed", "its timers and rows are held")
	if got := b.buttons("failed"); got != "Discard,Retry" {
		t.Errorf("the timer and the hold are offered %q, expected Discard and Retry", got)
	}
	b.clickButton("failed", "Retry")
	b.confirm("Retry", "Applied")
	b.awaitText("failed-note", "None.")
	b.checkNoConsoleErrors()
}
