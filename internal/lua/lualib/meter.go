package lualib

// A Meter tracks one call's budget. If it returns an error, the functions of this package
// stop and return that error unchanged.
type Meter interface {
	// Steps charges n units of work. A unit is about one pattern comparison or one
	// iteration of a small loop.
	Steps(n int) error
	// Bytes charges n bytes that are about to be allocated. It must reject math.MaxInt.
	Bytes(n int) error
}

// meterBatch is the number of steps that may accumulate before they are charged. Batching
// avoids an interface call per step in tight loops.
const meterBatch = 256

// An Error is caused by the script. Its message matches Lua 5.1's where one exists. Any
// other error returned by this package comes from a Meter or a callback.
type Error string

func (e Error) Error() string { return string(e) }

// ErrStringTooLarge is returned when a result would be longer than any budget
// could allow.
const ErrStringTooLarge Error = "resulting string too large"

// stringBytesMax limits one result regardless of the Meter, so that lengths cannot
// overflow.
const stringBytesMax = 1 << 30

// stepper counts steps and charges them in batches.
type stepper struct {
	meter   Meter
	pending int
}

func (c *stepper) step(n int) error {
	c.pending += n
	if c.pending < meterBatch {
		return nil
	}
	return c.flush()
}

// flush charges the pending steps, so that the total is exact.
func (c *stepper) flush() error {
	n := c.pending
	c.pending = 0
	if n == 0 {
		return nil
	}
	return c.meter.Steps(n)
}
