package lab

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/luafsm"
)

func TestTimerLoops(t *testing.T) {
	effort.Long(t)
	const minutesOfYear = 365 * 24 * 60
	for _, c := range []struct {
		name       string
		jobs, runs int                        // the jobs are instances that take turns, for runs in all
		delay      func(job, run int) float64 // that of the next run
		want       string
	}{
		{"a due time that stays", 1, 2 * lateRunsMax, func(_, run int) float64 { return -float64(run) / 1000 }, "does not advance"},
		{"many instances, each with its own lateness", 100, 2 * lateRunsMax, func(job, _ int) float64 { return -1 - float64(job) }, "does not advance"},
		{"a delay of 0", 1, promptRunsMax + 1, func(_, _ int) float64 { return 0 }, "always 0"},
		{"catching up", 3, 3 * lateRunsMax, func(job, run int) float64 { return float64(run - (job+1)*minutesOfYear) }, ""},
		{"catching up with math.max", 1, minutesOfYear, func(_, _ int) float64 { return 0 }, ""},
		{"several instances catching up with math.max", 3, 3 * minutesOfYear, func(_, _ int) float64 { return 0 }, ""},
		{"bursts with pauses", 1, 2 * lateRunsMax, func(_, run int) float64 { return map[bool]float64{true: 1, false: -1}[run%1000 == 0] }, ""},
	} {
		w := &World{conf: Config{StopLoops: true}}
		loops := &timerLoops{w: w}
		clock := int64(start)
		for i := range c.runs {
			job := i % c.jobs
			next := luafsm.TimerDelay{Cause: luafsm.Cause{Timer: int64(1 + i + c.jobs)}, Seconds: c.delay(job, i/c.jobs)}
			loops.TimerEnded(luafsm.TimerCall{Cause: luafsm.Cause{Timer: int64(1 + i)}, Object: fmt.Sprint("acme", job), Prototype: "fees", Method: "charge", Due: clock, Clock: clock, Next: next})
			clock += int64(max(next.Seconds, 0) * 1000)
		}
		got := fmt.Sprint(w.Err())
		if (c.want == "" && w.Err() != nil) || (c.want != "" && !(strings.Contains(got, c.want) && strings.Contains(got, "acme0:charge"))) {
			t.Errorf("%s: got the error %s, want %q", c.name, got, c.want)
		}
	}
}
