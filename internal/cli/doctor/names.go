package doctor

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/syncsh/syncsh/internal/socket"
)

// lookupSlow is how long a name lookup may take. One that passes over a name server takes 5 s.
const lookupSlow = 2 * time.Second

// slowLookups returns a check for each address whose name the resolver does not settle in time. Its
// node may then seem unreachable, although the firewall is open.
func slowLookups(ctx context.Context, addrs []string) []Check {
	limited, cancel := context.WithTimeout(ctx, lookupSlow)
	defer cancel()
	checks := make([]Check, len(addrs))
	var lookups sync.WaitGroup
	for i, addr := range addrs {
		lookups.Go(func() {
			if _, err := socket.Lookup(limited, addr); err != nil && limited.Err() != nil && ctx.Err() == nil {
				checks[i] = Check{"name", addr, Warn, fmt.Sprintf("its lookup takes over %v", lookupSlow),
					"a name server does not respond: check those of this host (/etc/resolv.conf)"}
			}
		})
	}
	lookups.Wait()
	return slices.DeleteFunc(checks, func(c Check) bool { return c == Check{} })
}
