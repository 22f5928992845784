package fault

import (
	"sync/atomic"
	"time"
)

// Clock is a wall clock with an adjustable offset. The zero value shows the real time.
type Clock struct{ offset atomic.Int64 }

func (c *Clock) Now() time.Time { return time.Now().Add(time.Duration(c.offset.Load())) }

func (c *Clock) Set(ahead time.Duration) { c.offset.Store(int64(ahead)) }
