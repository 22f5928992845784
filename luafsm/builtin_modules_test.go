package luafsm

import (
	"regexp"
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/scripts"
)

// A copy of a built-in source file gets the modules of the binary that deploys it. So these tests use the
// modules as the scripts of earlier releases do.

var requiredModule = regexp.MustCompile(`require\("(lib\.\w+)"\)`)

// copyRig deploys a script with the built-in modules that it needs.
func copyRig(t *testing.T, source string) *rig {
	all := []command.Script{{Name: "edited.lua", Source: source}}
	for i := 0; i < len(all); i++ {
		for _, match := range requiredModule.FindAllStringSubmatch(all[i].Source, -1) {
			if module, _ := scripts.Module(match[1]); !slices.Contains(all, module) {
				all = append(all, module)
			}
		}
	}
	r := newRig(t)
	if res := r.apply(command.AppendDeploy(nil, 0, 0, all))[0]; res.Code != command.CodeOK {
		t.Fatal(show(res))
	}
	return r
}

func TestPageThatContinuesWithNextHasEveryKey(t *testing.T) {
	r := copyRig(t, `local Edited = object "edited"
local arguments = require("lib.arguments")
function Edited:init() self.data = {[0] = true, true, true} end
function Edited.query:keys()
  local keys = {}
  local key = arguments.begin_page("edited:keys()", self.data, nil, "after", nil)
  while key do
    keys[#keys + 1] = key
    key = next(self.data, key)
  end
  return keys
end`)
	r.expect("the keys", r.mustExec("return edited:keys()"), "{1,2,0}")
}

func TestJobKeepsTheFieldsOfAnEditedQueue(t *testing.T) {
	r := copyRig(t, `local Edited = object "edited"
local jobs = require("lib.jobs")("queue", function(job) return job.id end)
function Edited:init()
  self.options = {capacity = 10, tries = 1, dead = 10}
  self.ready, self.taken, self.dead = {}, {}, {}
  self.count, self.ready_count, self.dead_count = 0, 0, 0
  self.last_id, self.last_receipt = 1, 1
end
function Edited.replicated:expire(receipt) jobs.expire(self, receipt) end
function Edited.replicated:tenants()
  jobs.put(self, {value = 1, tenant = "ann"})
  local first = jobs.reserve_once(self, "worker")
  local repeated = jobs.reserve_once(self, "worker")
  jobs.fail(self, first.receipt)
  return first.tenant, repeated.tenant, jobs.dead_letters(self)[1].tenant
end`)
	r.expect("the field in a job, a repeated request and a dead letter", r.mustExec("return edited:tenants()"), "ann ann ann")
}
