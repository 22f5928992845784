package web

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/node"
)

// heartbeatMin is the shortest interval at which a mirror can ask for progress.
const heartbeatMin = 100 * time.Millisecond

// mirror is what the stream of a mirror has beyond that of a watch.
type mirror struct {
	cluster string // that the client's value is from; empty if unknown
	index   uint64 // that it has reached
	stream  string // names the present watch for postSync
	elapsed int64  // in the last progress
}

// syncer is a stream's entry in Server.streams.
type syncer struct {
	user string
	sync func(index uint64)
}

// getMirror is GET /v1/mirror/game/config.
func (s *Server) getMirror(w http.ResponseWriter, r *http.Request, a *account) error {
	o, err := optionsOf(r, "heartbeat")
	if err != nil {
		return err
	}
	st := newStream(w, r, a, o)
	heartbeat := progressEvery
	if text := r.URL.Query().Get("heartbeat"); text != "" {
		if heartbeat, err = time.ParseDuration(text); err != nil || heartbeat < heartbeatMin || heartbeat > pulse {
			return badArgument("heartbeat=%s: want a duration from %v to %v", text, heartbeatMin, pulse)
		}
	}
	st.mirror, st.spec.UntilDropped, st.spec.HeartbeatMs = &mirror{}, true, uint64(heartbeat.Milliseconds())
	if last := r.Header.Get("Last-Event-ID"); last != "" {
		cluster, index, _ := strings.Cut(last, ".")
		st.mirror.cluster = cluster
		if st.mirror.index, err = strconv.ParseUint(index, 10, 64); err != nil {
			return badArgument("Last-Event-ID %q: want the id that was received", last)
		}
	}
	if err := st.setPath(r); err != nil {
		return err
	}
	return st.serve(r.Context())
}

// postSync is POST /v1/sync/STREAM?index=120.
func (s *Server) postSync(w http.ResponseWriter, r *http.Request, a *account) error {
	if _, err := optionsOf(r, "index"); err != nil {
		return err
	}
	index, err := strconv.ParseUint(r.URL.Query().Get("index"), 10, 53)
	if err != nil {
		return badArgument("index=%s: want a log index", r.URL.Query().Get("index"))
	}
	found, _ := s.streams.Load(r.PathValue("stream"))
	stream, ok := found.(syncer)
	if !ok || stream.user != a.user.Name {
		return notFound("this node serves no such stream")
	}
	stream.sync(index)
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// syncWith routes a mirror's sync requests to a function, until the returned one is called.
func (st *stream) syncWith(sync func(index uint64)) (stop func()) {
	if st.mirror == nil {
		return func() {}
	}
	name, streams := rand.Text(), &st.a.server.streams
	st.mirror.stream = name
	streams.Store(name, syncer{st.a.user.Name, sync})
	return func() { streams.Delete(name) }
}

// loadMirror is load for a mirror. The value is from a linearizable read, so it can be older
// than the client's only in another history.
func (st *stream) loadMirror(index uint64, pages func(encode func(node.Page) ([]byte, error)) error) error {
	m, cluster := st.mirror, ""
	if n := st.a.server.node; n != nil {
		cluster = n.Cluster()
	}
	if index < m.index || cluster != m.cluster && cluster != "" && m.cluster != "" {
		return &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("the cluster was restored or replaced: the mirror's index %d is of another history", m.index)}
	}
	m.cluster = cluster
	err := pages(st.pages(index, m.stream))
	st.open = false // every page is a message; after a failed write, so do all others fail
	return err
}

// progress returns the record for an update that is neither changes nor an event.
func (st *stream) progress(u *node.Update) []byte {
	st.mirror.elapsed = max(st.mirror.elapsed, u.Current.Sub(st.arrived).Milliseconds())
	return fmt.Appendf(nil, `{"kind":"progress","index":%d,"elapsed":%d}`, u.Index, st.mirror.elapsed)
}

// id returns the id of a message that ends at an index or an event number.
func (st *stream) id(n uint64) string {
	if st.mirror == nil {
		return strconv.FormatUint(n, 10)
	}
	st.mirror.index = n
	return st.mirror.cluster + "." + strconv.FormatUint(n, 10)
}
