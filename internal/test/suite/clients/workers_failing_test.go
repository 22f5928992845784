package clients

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/clienttest"
)

// Python and TypeScript workers give up, snooze and explain their jobs. If the script or the login lacks those
// methods, the jobs fail as usual: none is acknowledged, or left until its reservation expires.
func TestFailingJobs(t *testing.T) {
	r := newWorkerRig(t)
	dir, commands := clienttest.WriteClients(r.Cluster, "failing")
	const (
		chosenRuns   = "end1 fail1 fail2 forever1 raise1 raise2 snooze1 snooze1 snooze1 text1"
		fallbackRuns = "end1 fail1 fail2 forever1 raise1 raise2 snooze1 snooze2 text1 text2"
		narrow       = "call:Q.reserve_once,Q.ack,Q.fail,Q.extend,Q.release,Q.empty"
		shortened    = `text = "?" .. ("é"):rep(249)`
	)
	for _, test := range []struct{ name, permission, describe, runs, warnings, errors string }{
		{"old", "call:Q.*", "", fallbackRuns, "give_up snooze", ""},
		{"narrow", narrow, "message", fallbackRuns, "explain give_up snooze", ""},
		{"default", "call:Q.*", "", chosenRuns, "snooze", `raise = "Declined", fail = "Declined", ` + shortened},
		{"message", "call:Q.*", "message", chosenRuns, "snooze", `raise = "secret", fail = "secret", ` + shortened},
		{"broken", "call:Q.*", "broken", chosenRuns, "describe snooze", `raise = "Declined", fail = "Declined", ` + shortened},
	} {
		if test.name != "old" {
			r.Syncsh("deploy", "queue", "-c", r.Connect())
		}
		for language, command := range map[string][]string{"typescript": commands[0], "python": commands[1], "asyncio": commands[1]} {
			queue := language + "_" + test.name
			r.check(r.admin.Create(t.Context(), queue, "queue"))
			r.lua(queue, `q:configure({tries = 2}) for _, job in ipairs({"raise", "forever", "fail", "text", "snooze"}) do q:put(job) end`)
			secret, err := r.admin.AddUser(t.Context(), queue, strings.ReplaceAll(test.permission, "Q", queue))
			r.check(err)
			p := clienttest.StartProgram(r.Cluster, dir, command, append(r.environment(queue, secret), "QUEUE="+queue, "DESCRIBE="+test.describe)...)
			r.awaitLua(queue, "#q:dead_letters() == 4 and q.count == 1") // "forever" waits for a day
			if test.name != "old" {
				r.lua(queue, fmt.Sprintf(`local want = {%s}
for _, job in ipairs(q:details("dead")) do assert(job.error == want[job.value], job.value .. ": " .. tostring(job.error)) end`, test.errors))
			}
			if test.runs == chosenRuns {
				r.awaitLua(queue, `q:delayed() == 1 and q:list("delayed")[1].tries == 0`)
			}
			r.lua(queue, `q:put("end")`)
			if runs := p.ReadLine(); runs != test.runs {
				t.Errorf("%s ran %s, want %s", queue, runs, test.runs)
			}
			if warnings := p.ReadLine(); warnings != test.warnings {
				t.Errorf("%s warned of %q, want %q", queue, warnings, test.warnings)
			}
		}
	}
}
