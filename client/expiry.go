package client

import (
	"time"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// If a call's response is lost and its retry finds no session, nobody can tell whether the session
// ended before or after the first attempt. So no call begins in a session that may have ended.

// sessionIdleMax is how long a session may be idle and still get new calls, unless half of the
// setting session_ttl is less. After that time, a cluster evicts it without counting that as a loss.
const sessionIdleMax = time.Minute

// learnSessionTTL updates c.idleMax in the background. The caller holds c.mu.
func (c *Client) learnSessionTTL() {
	if c.closed {
		return
	}
	done := func(res command.Result, err error) {
		if err != nil {
			return
		}
		settings, err := decodeOne(res, command.DecodeSettingInfos)
		if err != nil {
			return
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		for _, setting := range settings {
			if setting.Name == "session_ttl" {
				ttl := time.Duration(setting.Value) * time.Second
				c.idleMax = min(ttl/2, sessionIdleMax) // the other half is for a call's retries
			}
		}
	}
	c.start(c.cur, request{op: wire.OpQuery, mode: Stale, payload: command.AppendSettings(nil), done: done}, c.cfg.Timeout)
}

// noteSuccess records that a call has run, and so has renewed its session.
func (s *session) noteSuccess(r *request) {
	if r.enteredAt.After(s.usedAt) {
		s.usedAt = r.enteredAt
	}
	if r.serial >= s.fenceCarrier {
		s.fenceCarrier = 0
	}
}

// ending reports whether s sends no further calls, and is to be replaced. A stale session remains in
// use until the cluster knows its fence, or else a call that was given up could run after later ones.
func (s *session) ending() bool {
	return s.lost || s.stale && s.fenceCarrier == 0
}
