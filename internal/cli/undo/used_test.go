package undo

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/history/undo"
	"github.com/syncsh/syncsh/internal/test/cluster"
)

// A later call has passed a wrong value to a built-in object, which no longer has it. The undo rewrites nothing there.
func TestAdviceForAValueThatWasUsed(t *testing.T) {
	expectAdvice := func(s *scene, mistake uint64, want string) {
		for _, f := range s.mustUndo(s.accepting(mistake)).Differences {
			if f.Kind == undo.OtherValue && strings.Contains(f.Advice, want) {
				return
			}
		}
		s.t.Errorf("no difference has the advice %q", want)
	}
	const relay = `
local Relay = object "relay"
function Relay:init() self.name = "right" end
function Relay.replicated:put() queue:put(self.name) end
function Relay.replicated:lock() lock:try_acquire("door", self.name, 60) end
function Relay.replicated:unlock() lock:release("door", self.name) end`
	deploy := func(s *scene) (mistake uint64) {
		cluster.DeployBuiltins(s.t, s.client, "queue", "lock")
		s.deploy("relay.lua", relay)
		return s.exec(`relay.name = "wrong"`)
	}
	runStories(t, []story{
		{"a finished job", func(s *scene) {
			mistake := deploy(s)
			s.call("relay:put")
			s.call("queue:get")
			expectAdvice(s, mistake, "a worker has already used the old value")
		}},
		{"a released lock", func(s *scene) {
			mistake := deploy(s)
			s.call("relay:lock")
			s.call("relay:unlock")
			expectAdvice(s, mistake, "lock is not rewritten")
		}},
	})
}
