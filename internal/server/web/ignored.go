package web

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/jsonvalue"
	"github.com/syncsh/syncsh/internal/lua/lint"
)

// This file reports the parts of a request that would have no effect.

// A routeList is a list of prefixes of route patterns.
type routeList []string

func (list routeList) has(r *http.Request) bool {
	return slices.ContainsFunc(list, func(prefix string) bool { return strings.HasPrefix(r.Pattern, prefix) })
}

var (
	// withBody lists the routes that read the request's body.
	withBody = routeList{"POST /v1/call", "POST /v1/live/", "POST /v1/exec", "POST /v1/scripts", "PUT "}
	// bodiless lists the routes on which ignoring a body would delete something or return the
	// wrong data. On the remaining routes, a body is only a warning.
	bodiless = routeList{
		"DELETE ", "GET /v1/call/", "GET /v1/state/", "GET /v1/watch", "GET /v1/mirror/", "GET /v1/live/",
		"POST /v1/watch", "POST /v1/mirror/", "POST /v1/sync/",
	}
	// withRead lists the routes that apply or reject the option "read".
	withRead = routeList{
		"POST /v1/call", "GET /v1/call/", "GET /v1/state/", "POST /v1/exec", "GET /v1/live/", "POST /v1/live/",
		"GET /v1/objects", "GET /v1/openapi.json",
	}
)

// checkIgnored warns of the parts of r that its route does not use, or returns an error if
// ignoring them is unsafe.
func (s *Server) checkIgnored(w http.ResponseWriter, r *http.Request, a *account, o *options) error {
	if o.read != "" && !withRead.has(r) {
		o.warn("read=%s has no effect here: it applies to queries, state and descriptions of objects", o.read)
	}
	if s.node != nil && a.user.Name == "" && r.Header["Authorization"] != nil {
		o.warn("the credentials were not checked: this connection needs no login, and has full access")
	}
	if s.node == nil {
		if name, _, _ := r.BasicAuth(); name != "" && name != s.User {
			o.warn("the user name %.64q is ignored: requests run with the login of 'syncsh web'; use the header %s to act for a user", name, actingHeader)
		}
	}
	if r.Method != http.MethodGet && r.Method != http.MethodHead { // caches add conditions to reads
		for _, condition := range []string{"If-Match", "If-None-Match", "If-Unmodified-Since"} {
			if r.Header[condition] != nil {
				o.warn("the header %s has no effect: requests are unconditional", condition)
			}
		}
	}
	if r.ContentLength == 0 || withBody.has(r) {
		return nil
	}
	return s.checkUnusedBody(w, r, o)
}

// placeholders are the bodies that some HTTP libraries send with every request.
var placeholders = []string{"", "{}", "[]", "null", `""`}

// checkUnusedBody reports the body of a request whose route reads none.
func (s *Server) checkUnusedBody(w http.ResponseWriter, r *http.Request, o *options) error {
	body, release, err := s.bodies.read(w, r)
	defer release()
	switch {
	case err == nil && slices.Contains(placeholders, string(bytes.TrimSpace(body))):
		return nil
	case !bodiless.has(r):
		o.warn("%s takes no request body, so it was ignored", r.Pattern)
		return nil
	case err != nil:
		return err
	case strings.HasPrefix(r.Pattern, "GET /v1/call/"):
		return badArgument("GET takes no request body: put the arguments in the path, or use POST")
	}
	return badArgument("%s %s takes no request body; nothing happened", r.Method, r.URL.Path)
}

// probe wraps the handler of a health probe. A probe must not fail because of its options, so
// they are only a warning.
func probe(serve http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.RawQuery != "" {
			setWarningHeader(w, []string{r.URL.Path + " takes no options, so they were ignored"})
		}
		serve(w, r)
	})
}

// warnOfHoles adds a warning to j if an array in args contains null, which the exact form rejects.
func (j *job) warnOfHoles(args []any) {
	if i := slices.IndexFunc(args, jsonvalue.HasHole); i >= 0 {
		j.warn(jsonvalue.HoleWarning(i + 1))
	}
}

// nameWarnings returns the warnings about the name of a new object.
func nameWarnings(object string) []string {
	if text := lint.HiddenName(object); text != "" {
		return []string{text}
	}
	return nil
}

// deployedScripts returns the description that the linter needs, from the local replica.
func (a *account) deployedScripts(ctx context.Context, by time.Time) (*description, error) {
	return a.describeBy(ctx, by, &options{mode: client.Stale}, "", true)
}

// A dropCheck finds the scripts that still use dropped objects.
type dropCheck struct {
	d   *description // one lookup serves all drops that were committed before it
	err error
}

// warnings returns the warnings about an object that was dropped at index.
func (c *dropCheck) warnings(ctx context.Context, a *account, by time.Time, object string, index uint64) []string {
	if c.err == nil && (c.d == nil || c.d.confirmed.Load() < index) {
		c.d, c.err = a.deployedScripts(ctx, by)
	}
	if c.err != nil {
		return []string{fmt.Sprintf("could not check whether other scripts use %s: %v", object, c.err)}
	}
	return lint.DropWarnings(c.d.Scripts, object)
}
