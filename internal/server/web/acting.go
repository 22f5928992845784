package web

import (
	"net/http"
	"net/url"

	"github.com/syncsh/syncsh/internal/command"
)

// actingHeader names the user that a request acts for. Nothing else can, because a proxy
// sets the header while its visitors control the URL and the body.
const actingHeader = "Syncsh-As"

// actingOf returns the name that a request acts for, or "". A request that means to act for
// somebody must never run as the bare login, so an empty header is an error. Older nodes
// ignore the header, but reject the parameter acting=true, which requires it.
func actingOf(header http.Header, query url.Values) (string, error) {
	given := header.Values(actingHeader)
	switch {
	case query.Has("acting") && query.Get("acting") != "true":
		return "", badArgument("invalid acting=%s: expected true; the name belongs in the header %s", query.Get("acting"), actingHeader)
	case len(given) == 0 && query.Has("acting"):
		return "", badArgument("acting=true requires the header %s; a proxy may have removed it", actingHeader)
	case len(given) == 0:
		return "", nil
	case len(given) > 1:
		return "", badArgument("the header %s is given %d times; it may appear only once", actingHeader, len(given))
	}
	name, err := url.PathUnescape(given[0])
	if err != nil {
		return "", badArgument("invalid %s: %v; write a percent sign as %%25", actingHeader, err)
	}
	if err := command.CheckActing(name); err != nil {
		return "", badArgument("invalid %s: %v", actingHeader, err)
	}
	return name, nil
}

// as returns the account for a request that acts for name, which may be empty. The node
// checks the permission when the account's client or user reaches it.
func (a *account) as(name string) *account {
	if name == "" {
		return a
	}
	acting := *a
	acting.user.Acting, acting.client = name, a.client.As(name)
	return &acting
}
