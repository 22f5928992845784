package node

import (
	"fmt"
	"net"
	"time"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

var errTooManyRequests = &command.Error{Code: command.CodeOverloaded, Message: "the node is receiving too many large requests; nothing happened"}

// countArriving charges the memory of r's incomplete frames to the given Holder until end
// is called. Frames that fit in the read buffer are not charged. If a frame exceeds the
// Holder's limit, r returns a *command.Error.
func countArriving(r *wire.Reader, conn net.Conn, all *Holder) (end func()) {
	held := 0
	var brake brake
	r.SetHold(func(n, whole int) error {
		if int64(whole) > all.Limit() {
			return &command.Error{Code: command.CodeBadArgument, Message: fmt.Sprintf(
				"a request of %d bytes exceeds this node's limit of %d; send less, or raise the message_bytes setting", whole, all.Limit())}
		}
		brake.forBytes(n, all.heap)
		if !all.Take(int64(n - held)) {
			return errTooManyRequests
		}
		held = n
		if n == 0 {
			return conn.SetReadDeadline(time.Time{})
		}
		return conn.SetReadDeadline(time.Now().Add(arrivingTimeout))
	})
	return func() { all.Add(-int64(held)) }
}

// skipRequest discards a request that exceeds the memory limit and responds with the error,
// so that the connection's other requests can continue.
func (c *clientConn) skipRequest(r *wire.Reader, refusal *command.Error) error {
	id, err := r.SkipRequest()
	if err == nil {
		c.Reply(id, command.AppendError(nil, 0, refusal.Code, refusal.Message, "", nil))
		c.node.flushReplies()
	}
	return err
}
