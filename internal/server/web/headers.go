package web

import (
	"net/http"
	"strings"

	"github.com/syncsh/syncsh/internal/lua/signature"
)

// ownHeaders lists the request headers that change what a request does.
var ownHeaders = []struct {
	key    string // in http.Header
	lower  string
	prefix string // any name that starts with this is meant for syncsh; may be empty
	advice string
}{
	{actingHeader, "syncsh-as", "syncsh", "; only Syncsh-As names a user to act for, and other options are query parameters"},
	{"Idempotency-Key", "idempotency-key", "idempoten", ", so a retry would run again; its name is Idempotency-Key"},
	{"Last-Event-Id", "last-event-id", "last_event", ", so the stream does not resume; its name is Last-Event-ID"},
	{"Prefer", "prefer", "", "; its name is Prefer"},
}

// checkHeaders warns of headers that seem meant as one of ownHeaders. It runs for every request,
// so it rejects most names by their first letter.
func (o *options) checkHeaders(header http.Header) {
	for key := range header {
		name := key
		if len(name) > 2 && name[0] == 'X' && (name[1] == '-' || name[1] == '_') {
			name = name[2:]
		}
		for i := range ownHeaders {
			own := &ownHeaders[i]
			if name == "" || name[0]|0x20 != own.lower[0] || key == own.key {
				continue
			}
			hasPrefix := own.prefix != "" && strings.EqualFold(name[:min(len(name), len(own.prefix))], own.prefix)
			if (hasPrefix || signature.Resembles(name, own.lower)) && header[own.key] == nil { // a proxy may have translated it
				o.warn("the header %.64s is ignored%s", key, own.advice)
			}
		}
	}
}
