package web

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
)

const (
	// actingHeader names the user that a request acts for. Nothing can override it, because a
	// proxy sets the header while its visitors control the URL and the body.
	actingHeader = "Syncsh-As"
	// proxyPrefix starts a proxy's form of that header: %proxy "NAME". The name is not
	// percent-encoded, and the quotes keep spaces at its ends.
	proxyPrefix = `%proxy `
	// expectedHeader makes a request fail unless it acts for the user named there. A page needs
	// it, because its browser attaches whichever credentials are current.
	expectedHeader = "If-Acting-For"
)

// parseActing sets the name that a request acts for, if any. A request that means to act for
// somebody must never run as the bare login, so an empty header is an error. So is a missing
// one with the parameter acting=true, since a proxy may have removed it.
func (o *options) parseActing(header http.Header, query url.Values) (err error) {
	given, declared := header.Values(actingHeader), query["acting"]
	switch {
	case slices.ContainsFunc(declared, func(value string) bool { return value != "true" }):
		return badArgument("invalid acting=%s: expected true; the name belongs in the header %s", query.Get("acting"), actingHeader)
	case o.visit != nil: // a gateway ignores the header
		o.acting = o.visit.Name
		o.proxied = true
	case len(given) == 0 && len(declared) > 0:
		return badArgument("acting=true requires the header %s; a proxy may have removed it", actingHeader)
	case len(given) == 0:
		return nil
	case len(given) > 1:
		return badArgument("the header %s is given %d times; it may appear only once", actingHeader, len(given))
	default:
		if o.acting, o.proxied, err = parseName(given[0]); err != nil {
			return err
		}
	}
	o.visitor = o.proxied || fromBrowser(header)
	// A proxy either adds acting=true or uses its own form. Any further acting=true comes from a
	// client that has named a user, and the proxy has replaced that name.
	if replaced := len(declared) > 1 || (o.proxied && len(declared) > 0); replaced && header.Get(expectedHeader) == "" {
		return badArgument("a proxy has replaced the header %s; to require a user, send %s", actingHeader, expectedHeader)
	}
	return nil
}

// parseName parses the value of actingHeader.
func parseName(value string) (name string, proxied bool, err error) {
	quoted, proxied := strings.CutPrefix(value, proxyPrefix)
	switch {
	case !proxied:
		if name, err = url.PathUnescape(value); err != nil {
			return "", false, badArgument("invalid %s: %v; write a percent sign as %%25", actingHeader, err)
		}
	case len(quoted) < 2 || quoted[0] != '"' || quoted[len(quoted)-1] != '"':
		return "", false, badArgument(`invalid %s: expected %s"NAME"`, actingHeader, proxyPrefix)
	default:
		name = quoted[1 : len(quoted)-1]
		if name == "" || strings.HasSuffix(name, ":") {
			return "", false, denied("the proxy has not named a visitor") // all such requests would share one name
		}
	}
	if err := command.CheckActing(name); err != nil {
		return "", false, badArgument("invalid %s: %v", actingHeader, err)
	}
	return name, proxied, nil
}

// checkActing tells the client whom its request acts for. It fails if the client expects somebody
// else, or if a visitor may not use the route.
func (o *options) checkActing(w http.ResponseWriter, r *http.Request) error {
	expected := r.Header.Get(expectedHeader)
	if o.acting != "" || expected != "" {
		w.Header().Set(actingHeader, url.PathEscape(o.acting))
	}
	if expectsOther(r, o.acting) {
		name, _ := parseExpected(expected) // a malformed one is shown as empty
		return errOtherUser(name, o.acting)
	}
	if o.proxied && !visitorRoutes.has(r) {
		return errNotForVisitors
	}
	return nil
}

// expectsOther reports whether a request is meant for another user than the one that it acts for.
func expectsOther(r *http.Request, acting string) bool {
	expected := r.Header.Get(expectedHeader)
	name, err := parseExpected(expected)
	return expected != "" && (err != nil || name != acting)
}

// parseExpected parses the value of expectedHeader.
func parseExpected(value string) (name string, err error) {
	return url.PathUnescape(strings.Trim(value, `"`))
}

func errOtherUser(meant, acting string) error {
	return denied("this was meant for the user '%.256s', but the request acts for '%s'", meant, acting)
}

// lineUser checks the field "as" of a batch's line, and returns the name in it.
func (o *options) lineUser(as any) (string, error) {
	name, _ := as.(string)
	if err := command.CheckActing(name); err != nil {
		return "", badArgument("invalid batch line: %v", err)
	}
	if o.acting != "" && name != o.acting {
		return "", errOtherUser(name, o.acting)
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
