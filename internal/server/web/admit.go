package web

import (
	"hash/maphash"
	"sync/atomic"

	"github.com/syncsh/syncsh/client"
)

const (
	// callsMax limits the calls in flight. Further calls are rejected immediately instead of queued.
	callsMax = 4 * linesMax
	// A slow method's calls may use up callsMax. So the limit is doubled for the small requests of
	// a lane that has no more than fewCalls of them in flight.
	fewCalls = 256
)

// laneCalls counts the calls of small requests that are in flight, by the hash of their lane.
type laneCalls [256]atomic.Int64

var laneSeed = maphash.MakeSeed()

// admit reserves capacity for a request's n calls until the returned function is called. If no
// other calls are in flight, it succeeds for any n.
func (s *Server) admit(lane string, n int) (leave func(), err error) {
	calls, small := int64(n), int64(0)
	if n < bulkLines {
		small = calls
	}
	inLane := &s.laneCalls[maphash.String(laneSeed, lane)%uint64(len(s.laneCalls))]
	leave = func() {
		s.calls.Add(-calls)
		inLane.Add(-small)
	}
	limit := int64(callsMax)
	if inLane.Add(small) <= fewCalls && small > 0 {
		limit *= 2
	}
	if all := s.calls.Add(calls); all > limit && all > calls {
		leave()
		return nil, &client.Error{Code: client.CodeOverloaded, Message: "the node has too many calls in flight"}
	}
	return leave, nil
}

// admit is like Server.admit, and also charges a visitor's share.
func (a *account) admit(lane string, n int) (leave func(), err error) {
	if a.share == nil {
		return a.server.admit(lane, n)
	}
	if err := a.share.take(openCalls, int64(n)); err != nil {
		return nil, err
	}
	leaveServer, err := a.server.admit(lane, n)
	if err != nil {
		a.share.add(openCalls, -int64(n))
		return nil, err
	}
	return func() {
		leaveServer()
		a.share.add(openCalls, -int64(n))
	}, nil
}
