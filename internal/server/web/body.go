package web

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/internal/textfile"
	"github.com/syncsh/syncsh/internal/wire"
)

const (
	// bodyBytesMax bounds a request's body, as the native protocol does its frames.
	bodyBytesMax = 64 << 20
	// ownBytesMax bounds all bodies, and all responses, of a server that has no node.
	ownBytesMax = 256 << 20
	// valueBytes is about what a value of JSON takes in memory beside its text.
	valueBytes = 64
	// chunkBytes are read before their memory counts; what follows doubles.
	chunkBytes = 16 << 10
	// sendBytes of an answer have to be taken within writeTimeout.
	sendBytes = 64 << 10
	// largeBytes is the size above which a response needs room in the budget.
	largeBytes = 64 << 10
	// arrivingTimeout is how long as many bytes as have come may take to come again.
	arrivingTimeout = time.Minute
)

// bodies counts the memory of all bodies that are being read or carried out.
type bodies struct{ held *node.Holder }

// answers counts the memory of all answers that are being written.
type answers struct{ held *node.Holder }

// errTooManyBodies refuses a request when all bodies, with its own, would exceed their limit.
var errTooManyBodies = &client.Error{Code: client.CodeOverloaded, Message: "the node is receiving too many large requests"}

// errNotTaken is what becomes of a large answer when there is no room for it.
var errNotTaken = &client.Error{Code: client.CodeOverloaded, Message: "the response was dropped: too many responses are waiting for clients to read them"}

// dropped is what becomes of the answer to a job then.
func (j *job) dropped() error {
	if j.op == wire.OpQuery {
		return errNotTaken
	}
	return &client.Error{Code: client.CodeHappened, Message: "the call happened; " + errNotTaken.Message}
}

// room tells whether another answer may wait to be taken. Small ones always may: a client
// that takes nothing is not in the way of the others.
func (a *answers) room(n int) bool {
	return n <= largeBytes || a.held.Admits(n)
}

// read reads a body. Its memory grows with what has come, not with what was announced.
// The caller calls release when it needs the body no more, also after an error.
func (b *bodies) read(w http.ResponseWriter, r *http.Request) (body []byte, release func(), err error) {
	held := int64(0)
	release = func() { b.held.Add(-held) }
	most := min(bodyBytesMax, b.held.Limit())
	if r.ContentLength > most {
		return nil, release, tooLarge(most)
	}
	control := http.NewResponseController(w)
	size := chunkBytes
	if r.ContentLength >= 0 {
		size = int(min(r.ContentLength+1, chunkBytes)) // one more, so that the end is seen
	}
	for body = make([]byte, 0, size); ; {
		if len(body) == cap(body) {
			end := most
			if r.ContentLength >= int64(len(body)) {
				end = r.ContentLength
			}
			more := min(int64(len(body)), end+1-int64(len(body)))
			if !b.held.Take(more) {
				return nil, release, errTooManyBodies
			}
			held += more
			body = append(make([]byte, 0, len(body)+int(more)), body...)
		}
		control.SetReadDeadline(time.Now().Add(arrivingTimeout)) //nolint:errcheck // reading reports it
		for from := len(body); len(body) < cap(body) && len(body) < max(2*from, chunkBytes); {
			n, err := r.Body.Read(body[len(body):cap(body)])
			if body = body[:len(body)+n]; int64(len(body)) > most { // its length was not announced
				return nil, release, tooLarge(most)
			}
			if errors.Is(err, io.EOF) {
				control.SetReadDeadline(time.Time{}) //nolint:errcheck // as above
				if body, err = textfile.Clean(body); err != nil {
					err = badArgument("request body: %v", err)
				}
				return body, release, err
			}
			if err != nil {
				return nil, release, badArgument("the body ended early: %v", err)
			}
		}
	}
}

// parse reads JSON. A short text may have many values: they count until release is called.
func (b *bodies) parse(text []byte, o *options) (v any, release func(), err error) {
	held, quoted := int64(0), false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"':
			quoted = !quoted
		case c == '\\':
			i++
		case c == ',' && !quoted:
			held += valueBytes
		}
	}
	if held+int64(len(text)) > b.held.Limit() {
		p := badArgument("the JSON has %d values, more than this node has memory for; send fewer at a time", held/valueBytes)
		p.Status = http.StatusRequestEntityTooLarge
		return nil, func() {}, p
	}
	if !b.held.Take(held) {
		return nil, func() {}, errTooManyBodies
	}
	release = func() { b.held.Add(-held) }
	if v, err = o.parse(text); err != nil && !json.Valid(text) {
		err = badArgument("invalid JSON: %v", err)
	}
	return v, release, err
}

func tooLarge(most int64) error {
	p := badArgument("a body has at most %d bytes", most)
	p.Status = http.StatusRequestEntityTooLarge
	return p
}

// reply answers with a body. Its error says that there was no room, and nothing is written.
func (a *answers) reply(w http.ResponseWriter, status int, kind string, b []byte) error {
	if !a.room(len(b)) {
		return errNotTaken
	}
	w.Header().Set("Content-Type", kind)
	w.WriteHeader(status)
	a.send(w, b) //nolint:errcheck // the client is gone
	return nil
}

// send writes a part of an answer, while it counts.
func (a *answers) send(w http.ResponseWriter, b []byte) error {
	a.held.Add(int64(len(b)))
	defer a.held.Add(-int64(len(b)))
	return send(w, b)
}

// sendNow is send for what the client has to get although more follows, whenever that is.
func (a *answers) sendNow(w http.ResponseWriter, b []byte) error {
	control := http.NewResponseController(w)
	err := a.send(w, b)
	if err == nil {
		err = control.Flush()
	}
	control.SetWriteDeadline(time.Time{}) //nolint:errcheck // HTTP/2 would end the stream then, with nothing to write
	return err
}

// send writes an answer to a client that has to take some of it again and again: one that
// takes nothing would hold its memory for ever.
func send(w http.ResponseWriter, b []byte) error {
	control := http.NewResponseController(w)
	for {
		n := min(len(b), sendBytes)
		control.SetWriteDeadline(time.Now().Add(writeTimeout)) //nolint:errcheck // writing reports it
		if _, err := w.Write(b[:n]); err != nil {
			return err
		}
		if b = b[n:]; len(b) == 0 {
			return nil
		}
	}
}
