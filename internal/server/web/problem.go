package web

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/jsonvalue"
)

// A problem is an error response in the format of RFC 9457.
type problem struct {
	Type     string          `json:"type"`
	Status   int             `json:"status"`
	Code     string          `json:"code"`
	Detail   string          `json:"detail"`
	Happened *bool           `json:"happened"`            // null if the outcome is unknown
	Value    json.RawMessage `json:"value,omitempty"`     // value that the method passed to error()
	Trace    string          `json:"traceback,omitempty"` // Lua stack trace
	Index    uint64          `json:"index,omitempty"`     // log index of the call, or of the state that a query read
}

func (p *problem) Error() string { return p.Detail }

// page is the URL prefix of the documentation for each error code.
const page = "https://github.com/syncsh/syncsh/blob/main/docs/HTTP.md#"

func refuse(status int, code, format string, args ...any) *problem {
	return &problem{Type: page + code, Status: status, Code: code, Detail: fmt.Sprintf(format, args...), Happened: new(bool)}
}

func badArgument(format string, args ...any) *problem {
	return refuse(http.StatusBadRequest, client.CodeBadArgument.String(), format, args...)
}

func notFound(format string, args ...any) *problem {
	return refuse(http.StatusNotFound, client.CodeNotFound.String(), format, args...)
}

func denied(format string, args ...any) *problem {
	return refuse(http.StatusForbidden, client.CodeDenied.String(), format, args...)
}

func noLogin(format string, args ...any) *problem {
	return refuse(http.StatusUnauthorized, "login", format, args...)
}

// notAllowed returns a 405 problem and sets the Allow header.
func notAllowed(w http.ResponseWriter, allow, format string, args ...any) *problem {
	w.Header().Set("Allow", allow)
	return refuse(http.StatusMethodNotAllowed, client.CodeBadArgument.String(), format, args...)
}

var statuses = map[client.Code]int{
	client.CodeBadArgument: http.StatusBadRequest, client.CodeDenied: http.StatusForbidden, client.CodeNotFound: http.StatusNotFound,
	client.CodeScript: http.StatusUnprocessableEntity, client.CodeBudget: http.StatusUnprocessableEntity, client.CodeMismatch: http.StatusUnprocessableEntity,
	client.CodeOverloaded: http.StatusServiceUnavailable, client.CodeNoLeader: http.StatusServiceUnavailable,
	client.CodeClosed: http.StatusServiceUnavailable, client.CodeDiverged: http.StatusServiceUnavailable,
	client.CodeTimeout: http.StatusGatewayTimeout,
	client.CodeSession: http.StatusConflict, client.CodeHappened: http.StatusConflict, client.CodeForgotten: http.StatusConflict,
}

// problemOf converts err to the problem that is sent to the client.
func problemOf(err error) *problem {
	if p := (*problem)(nil); errors.As(err, &p) {
		return p
	}
	e := (*client.Error)(nil)
	if !errors.As(err, &e) {
		return badArgument("%v", err)
	}
	status := cmp.Or(statuses[e.Code], http.StatusInternalServerError) // a newer node may send an unknown code
	p := refuse(status, e.Code.String(), "%s", e.Message)
	p.Trace = e.Traceback
	if e.Code == client.CodeScript || e.Code == client.CodeBudget {
		p.Index = e.Index
	}
	if e.Value != nil {
		p.Value, _ = jsonvalue.Append(nil, e.Value) // on failure, the message alone will do
	}
	switch {
	case e.Code.Outcome() == command.Unknown, e.Code == client.CodeSession: // an earlier attempt may have taken effect
		p.Happened = nil
	case e.Code.Outcome() == command.Happened:
		*p.Happened = true
	}
	return p
}

func writeProblem(w http.ResponseWriter, err error) {
	p := problemOf(err)
	h := w.Header()
	h.Set("Content-Type", "application/problem+json")
	switch p.Status {
	case http.StatusServiceUnavailable:
		h.Set("Retry-After", "1")
		// A load balancer can send only a new connection to another node.
		if code, _ := command.ParseCode(p.Code); code.Retry() == command.Elsewhere {
			h.Set("Connection", "close")
		}
	case http.StatusUnauthorized:
		h.Set("WWW-Authenticate", cmp.Or(h.Get("WWW-Authenticate"), `Basic realm="syncsh", charset="UTF-8"`))
	}
	w.WriteHeader(p.Status)
	send(w, append(p.json(), '\n'))
}

func (p *problem) json() []byte {
	b, err := json.Marshal(p)
	if err != nil {
		panic("web: " + err.Error()) // unreachable: every field is valid JSON
	}
	return b
}
