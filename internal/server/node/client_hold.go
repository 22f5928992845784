package node

import "github.com/syncsh/syncsh/internal/wire"

// noteHold remembers the session of a hold that the client requests, for releaseHold.
func (c *clientConn) noteHold(req *wire.Request) {
	if req.Op != wire.OpHold {
		return
	}
	if ask, err := wire.DecodeHold(req.Payload); err == nil && !ask.Release {
		c.holdSession = ask.Session
	}
}

// releaseHold ends the hold of a client that has disconnected. The request goes the way of the
// client's own, so that it can't overtake them.
func (c *clientConn) releaseHold() {
	if c.holdSession == 0 {
		return
	}
	payload := wire.AppendHold(nil, wire.Hold{Session: c.holdSession, Release: true})
	c.node.inbox.addRequests([]request{{c, wire.Request{Op: wire.OpHold, Payload: payload}}}, &c.own)
}
