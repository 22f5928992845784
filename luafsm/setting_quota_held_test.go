package luafsm

import (
	"fmt"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/quota"
)

// While a voter is low on memory, the overdraft counts from the size at which the state is held,
// however much room the quota has.
func TestOverdraftCountsFromHeldSize(t *testing.T) {
	const jobs = 400
	r := newQueueRig(t, MachineVersion, "queue", jobs)
	r.set(settingQuota, 1<<30)
	r.set(command.HeldQuota, 1)
	reserved := 0
	for reserved < jobs && r.call("queue", "reserve_once", fmt.Sprintf("%0256d", reserved)).Code == command.CodeOK {
		reserved++
	}
	if over := -r.m.meter.room(); over < quota.Overdraft/2 || over > quota.Overdraft {
		t.Errorf("%d reservations exceed the held size by %d bytes; want nearly %d", reserved, over, quota.Overdraft)
	}
}
