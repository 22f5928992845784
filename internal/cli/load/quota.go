package load

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lazyregexp"
	"github.com/syncsh/syncsh/internal/wire"
)

// These are parts of the error for a plan that doesn't fit. It is a replicated result, so its text is fixed.
const (
	noRoom      = "state quota exceeded: the load needs %d bytes, and %d are free"
	raiseAdvice = "delete data or raise the setting state_bytes"
	dropAdvice  = ", or first drop the objects to be replaced"
)

// outgrown matches the end of the error for a migrate that exceeds the quota, which is fixed too.
var outgrown = lazyregexp.New(`the state would grow to (\d+) bytes, the limit is \d+; ` + raiseAdvice + `$`)

// usageOf returns the size and quota of the cluster's state, or nil if they are unknown.
func usageOf(ctx context.Context, c *client.Client) *wire.Usage {
	status, err := c.Status(ctx)
	if err != nil {
		return nil
	}
	return status.State
}

// explainQuota names the quota that a refused plan needs. It removes the cluster's advice to drop the
// objects: that can delete their script, and deploying it again starts an empty object that takes calls.
func explainQuota(ctx context.Context, c *client.Client, err error) error {
	refused, ok := errors.AsType[*client.Error](err)
	if !ok {
		return err
	}
	var needed, free int64
	if _, other := fmt.Sscanf(refused.Message, noRoom, &needed, &free); other != nil {
		return err
	}
	explained := *refused
	explained.Message = strings.TrimSuffix(refused.Message, dropAdvice)
	problem, raisingHelps := strings.CutSuffix(explained.Message, raiseAdvice) // it doesn't while a voter is low on memory
	if usage := usageOf(ctx, c); raisingHelps && usage != nil {
		used := max(usage.Quota-free, usage.Bytes) // the state may exceed the quota
		explained.Message = problem + adviseQuota(used+needed)
	}
	return &explained
}

// explainGrowth names the quota that a load needs if migrate has outgrown the present one. The error's
// size omits the given bytes.
func explainGrowth(err error, omitted int64) error {
	refused, ok := errors.AsType[*client.Error](err)
	if !ok || refused.Code != client.CodeBudget {
		return err
	}
	match := outgrown.FindStringSubmatch(refused.Message)
	if match == nil {
		return err
	}
	size, _ := strconv.ParseInt(match[1], 10, 64)
	explained := *refused
	explained.Message = strings.TrimSuffix(refused.Message, raiseAdvice) + adviseQuota(size+omitted)
	return &explained
}

// adviseQuota returns the remedy for a state that must reach the given size. It leaves some room for the
// calls that arrive meanwhile.
func adviseQuota(bytes int64) string {
	const megabyte = 1_000_000
	quota := ((bytes+bytes/16)/megabyte + 1) * megabyte
	return fmt.Sprintf("raise the quota with 'syncsh settings state_bytes %d'", quota)
}

// checkGrowth returns an error if the objects won't fit once migrate has grown them to the given size.
// Replacing an object frees its room, but a cluster reports only the sizes of its largest objects, and
// not those of their timers. So the result may be uncertain.
func (l *Load) checkGrowth(usage *wire.Usage, existing command.Description, bytes int64) (untried []string, err error) {
	uncertain := []string{fmt.Sprintf("the quota, because migrate grows the objects to %d bytes, and the room for them is unknown", bytes)}
	if usage == nil {
		return uncertain, nil
	}
	names := l.Plan.Names()
	loads := func(name string) bool {
		_, found := slices.BinarySearch(names, name)
		return found
	}
	// These bound the size of the state after the load.
	least := bytes
	most := usage.Bytes + bytes
	for _, o := range usage.Objects {
		if loads(o.Name) {
			most -= o.Bytes
		} else {
			least += o.Bytes
		}
	}
	if !slices.ContainsFunc(existing.ObjectNames(), loads) {
		least = most
	}
	switch {
	case usage.Quota == 0 || most <= usage.Quota:
		return nil, nil
	case least <= usage.Quota:
		return uncertain, nil
	}
	return nil, &client.Error{Code: client.CodeBudget, Message: fmt.Sprintf("state quota exceeded: migrate grows the objects to %d bytes; %s", bytes, adviseQuota(most))}
}
