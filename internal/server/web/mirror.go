package web

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/syncsh/syncsh/internal/server/watch"
)

// heartbeatMin is the shortest progress interval that a mirror may request.
const heartbeatMin = 100 * time.Millisecond

// A mirror is a stream that keeps a client's local copy of a value up to date. This struct
// holds the state that a plain watch does not need.
type mirror struct {
	stream    string // identifies the current watch in postSync
	announced string // the last stream that the client was told
	elapsed   int64  // milliseconds reported in the last progress record
}

// syncer is a stream's entry in Server.streams. It has either a lease or a syncable.
type syncer struct {
	owner owner
	lease *lease
	syncable
}

// A syncable sends a progress report once it has reached a log index.
type syncable interface{ Sync(index uint64) }

func (s *Server) getMirror(w http.ResponseWriter, r *http.Request, a *account, o *options) error {
	st := newStream(a, o)
	if err := st.setMirror(r); err != nil {
		return err
	}
	if err := st.setPath(r); err != nil {
		return err
	}
	return s.serveStream(w, r, st)
}

// setMirror applies the options that mirrors of paths and of queries have in common.
func (st *stream) setMirror(r *http.Request) error {
	heartbeat := progressEvery
	var err error
	if text := r.URL.Query().Get("heartbeat"); text != "" {
		if heartbeat, err = time.ParseDuration(text); err != nil || heartbeat < heartbeatMin || heartbeat > pulse {
			return badArgument("invalid heartbeat=%s: expected a duration from %v to %v", text, heartbeatMin, pulse)
		}
	}
	st.mirror = &mirror{}
	st.spec.UntilDropped = true
	st.spec.HeartbeatMs = uint64(heartbeat.Milliseconds())
	if last := r.Header.Get("Last-Event-ID"); last != "" {
		cluster, index, _ := strings.Cut(last, ".")
		st.cluster, st.spec.HasValue = cluster, true
		if st.spec.Seen, err = strconv.ParseUint(index, 10, 64); err != nil {
			return badArgument("invalid Last-Event-ID %q: expected an id received from this stream", last)
		}
	}
	return nil
}

// postSync handles POST /v1/sync/STREAM?index=N.
func (s *Server) postSync(w http.ResponseWriter, r *http.Request, a *account, o *options) error {
	index, err := strconv.ParseUint(r.URL.Query().Get("index"), 10, 53)
	if err != nil {
		return badArgument("invalid index=%s: expected a log index", r.URL.Query().Get("index"))
	}
	found, _ := s.streams.Load(r.PathValue("stream"))
	stream, ok := found.(syncer)
	isLease := stream.lease != nil // a visitor who has logged out may act for nobody
	if !ok || !o.mayUse(a, stream.owner) || (isLease && o.acting != stream.owner.acting) {
		return notFound("no such stream on this node")
	}
	if isLease {
		stream.lease.renew(w, r)
	} else {
		stream.Sync(index)
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// syncWith registers a handler for the mirror's sync requests. The returned function
// unregisters it.
func (st *stream) syncWith(sync syncable) (stop func()) {
	if st.mirror == nil {
		return func() {}
	}
	name, streams := st.a.server.newStreamID(), &st.a.server.streams
	st.mirror.stream = name
	streams.Store(name, syncer{owner: st.o.owner(st.a), syncable: sync})
	it, shared := st.out.(*item)
	if shared {
		it.syncWith(sync)
	}
	return func() {
		streams.Delete(name)
		if shared {
			it.syncWith(nil)
		}
	}
}

// checkIndex fails if a value is older than the client's copy. The first read is
// linearizable, so an older value means that the cluster was restored or replaced.
func (st *stream) checkIndex(index uint64) error {
	if index < st.spec.Seen {
		return errReplaced(fmt.Sprintf("the mirror's index %d belongs to a different history", st.spec.Seen))
	}
	return nil
}

// loadMirror sends a mirror's initial value.
func (st *stream) loadMirror(index uint64, pages pageSource) error {
	if err := st.checkIndex(index); err != nil {
		return err
	}
	st.mirror.announced = st.mirror.stream
	return pages(st.pages(index, st.mirror.stream), st.emit)
}

// progress returns the record for an update that carries no changes, event or result.
func (st *stream) progress(u *watch.Update) []byte {
	m := st.mirror
	m.elapsed = max(m.elapsed, u.Current.Sub(st.arrived).Milliseconds())
	b := fmt.Appendf(nil, `{"kind":"progress","index":%d,"elapsed":%d`, u.Index, m.elapsed)
	if m.announced != m.stream { // the watch has started without a load
		m.announced = m.stream
		b = fmt.Appendf(b, `,"stream":%q`, m.stream)
	}
	return append(b, '}')
}
