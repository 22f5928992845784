package startup

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/syncsh/syncsh/persist"
)

func TestRetryWhileLocked(t *testing.T) {
	for name, k := range map[string]struct {
		lockedAttempts int // number of attempts to start that fail with ErrLocked
		laterErr       error
		maxWait        time.Duration
		want           error
		waits          int
	}{
		"free":          {0, nil, time.Hour, nil, 0},
		"another error": {0, persist.ErrDamage, time.Hour, persist.ErrDamage, 0},
		"freed":         {2, nil, time.Hour, nil, 1},
		"freed, bad":    {1, persist.ErrIdentity, time.Hour, persist.ErrIdentity, 1},
		"stays locked":  {1 << 30, nil, time.Millisecond, persist.ErrLocked, 1},
	} {
		tries, waits := 0, 0
		err := RetryWhileLocked(context.Background(), k.maxWait, func() error {
			if tries++; tries <= k.lockedAttempts {
				return persist.ErrLocked
			}
			return k.laterErr
		}, func(error) { waits++ })
		if !errors.Is(err, k.want) || waits != k.waits {
			t.Errorf("%s: %v after %d waits; want %v, %d", name, err, waits, k.want, k.waits)
		}
	}
}
