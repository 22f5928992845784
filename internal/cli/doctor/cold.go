package doctor

import (
	"fmt"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/tty"
)

// coldData says where a state is that exceeds the memory. The alarms report what is wrong with it.
func coldData(s *client.Status) (checks []Check) {
	size := func(bytes int64) string { return tty.Size(uint64(bytes)) }
	if u := s.State; u != nil && u.Spilled {
		checks = append(checks, Check{"cold data", "", OK, fmt.Sprintf("the state of %s is spilled; %s are pinned in memory", size(u.Bytes), size(u.PinnedBytes)), ""})
	}
	for _, n := range s.Nodes {
		if u := n.Scratch; u != nil && u.FileBytes > 0 {
			checks = append(checks, Check{"cold data", "node " + n.Name, OK, fmt.Sprintf("%s in a scratch file of %s", size(u.ColdBytes), size(u.FileBytes)), ""})
		}
	}
	return checks
}
