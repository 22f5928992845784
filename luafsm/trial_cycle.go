package luafsm

import (
	"fmt"

	"github.com/zeebo/xxh3"
)

// A stepCycle proves that a migration would never end.
//
// Only its own steps can change a migrating object, and they are deterministic. Unless a step sets exec.sawOutside,
// it depends only on its cursor and the object's data. If those repeat, so do the steps in between, forever.
// A cursor that stays the same proves nothing: a migration may keep its position in the state, or wait.
type stepCycle struct {
	object string
	steps  map[stepInput]int64 // the step that began with each input; at most triedStepsMax
}

type stepInput struct {
	cursor xxh3.Uint128
	data   Digest
}

// forget must be called after a step that has depended on more than its input.
func (c *stepCycle) forget() { c.steps = nil }

// observe records the input of a migration's next step, and returns an error if that closes a cycle.
func (c *stepCycle) observe(o *object, g migration) error {
	if c.steps == nil || c.object != o.name {
		*c = stepCycle{object: o.name, steps: map[stepInput]int64{}}
	}
	input := stepInput{xxh3.HashString128(g.cursor), o.table.Digest()}
	if earlier, repeats := c.steps[input]; repeats {
		return endlessError{object: o, step: g.steps + 1, earlier: earlier}
	}
	c.steps[input] = g.steps + 1
	return nil
}

type endlessError struct {
	object        *object
	step, earlier int64
}

func (e endlessError) Error() string {
	return fmt.Sprintf("the migration of %s would never end: step %d begins with the same cursor and data as step %d", e.object.name, e.step, e.earlier)
}
