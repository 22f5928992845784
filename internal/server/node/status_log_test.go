package node

import (
	"log/slog"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/memnet"
)

// Every node must log what replicated methods print, and the errors of methods that timers call.
// Errors are rate-limited per method, so 30 failures of one method give one line and don't hide the
// failure of another method.
func TestLogOfReplicatedCode(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var logs [3]logLines
		nodes, _ := startThree(t, func(i int, cfg *Config) {
			cfg.Logger = slog.New(slog.NewTextHandler(&logs[i], &slog.HandlerOptions{Level: slog.LevelDebug}))
		})
		cl := dial(t, nodes[0])
		defer cl.Close()
		deployNamed(t, cl, "bell.lua", `local Bell = object "bell"
function Bell.replicated:start() for i = 1, 30 do after(0, "ring") end after(0, "fall", "ann@example.com") after(0, "done") end
function Bell.replicated:ring() error("cracked") end
function Bell.replicated:fall(on) error("fallen on " .. on) end
function Bell.replicated:done() print("all rung") end`)
		if _, err := cl.Call(t.Context(), "bell", "start"); err != nil {
			t.Fatal(err)
		}
		for i := range logs {
			awaitCondition(t, "what node "+strconv.Itoa(i+1)+" prints", func() bool {
				return strings.Contains(logs[i].String(), `msg=print node=n`+strconv.Itoa(i+1)+` object=bell text="all rung"`)
			})
			for _, line := range []string{`method=ring index=[1-9]\d* at=bell.lua:3 err=cracked times=1`, `method=fall index=[1-9]\d* at=bell.lua:4 err="fallen on \?" times=1`} {
				pattern := regexp.MustCompile(`level=WARN msg="timer failed" node=n` + strconv.Itoa(i+1) + ` object=bell ` + line)
				if n := len(pattern.FindAllString(logs[i].String(), -1)); n != 1 {
					t.Errorf("node %d: %d times %s in\n%s", i+1, n, line, logs[i].String())
				}
			}
		}
	})
}

// Overload refuses many requests for one reason. That must give one line, and not hide another reason.
func TestOverloadIsLoggedOncePerReason(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var logs [3]logLines
		nodes, _ := startThree(t, func(i int, cfg *Config) {
			cfg.Logger = slog.New(slog.NewTextHandler(&logs[i], nil))
		})
		for range 3 * linesMax {
			nodes[0].Overloaded("too much work")
		}
		nodes[0].Overloaded("the disk is full")
		awaitCondition(t, "the second reason", func() bool { return strings.Contains(logs[0].String(), `why="the disk is full" times=1`) })
		if n := strings.Count(logs[0].String(), "too much work"); n != 1 {
			t.Errorf("%d lines for one reason:\n%s", n, logs[0].String())
		}
	})
}
