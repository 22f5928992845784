package doctor

import (
	"fmt"

	"github.com/syncsh/syncsh/internal/server/node"
)

// Thresholds for the open file limit. A node needs a few descriptors for its log and peers,
// and one for each client.
const (
	filesLeast  = 256
	filesEnough = 4096
)

const filesAdvice = "raise the open file limit (ulimit -n, or LimitNOFILE= in a systemd unit): each client uses one descriptor"

// filesHere checks this process's open file limit. The Go runtime has already raised the
// soft limit to the hard limit, as it does in a node.
func filesHere() Check { return files("this machine", node.FilesMax()) }

func files(of string, most int) Check {
	c := Check{Name: "open files", Of: of, Status: OK, Seen: fmt.Sprintf("limit %d", most)}
	switch {
	case most >= 1<<30:
		c.Seen = "no limit"
	case most < filesLeast:
		c.Status, c.Advice = Fail, filesAdvice
	case most < filesEnough:
		c.Status, c.Advice = Warn, filesAdvice
	}
	return c
}
