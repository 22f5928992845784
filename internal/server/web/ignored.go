package web

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
)

// This file reports the parts of a request that would have no effect.

// bodiless lists the prefixes of the route patterns that take all their input from the URL,
// and on which ignoring a body would delete something or return the wrong data.
var bodiless = []string{
	"DELETE ", "GET /v1/call/", "GET /v1/state/", "GET /v1/watch", "GET /v1/mirror/", "GET /v1/live/",
	"POST /v1/watch", "POST /v1/mirror/", "POST /v1/sync/",
}

// refuseBody returns an error if r has a body although its route is bodiless. It accepts the
// placeholders that some HTTP libraries send with every request.
func (s *Server) refuseBody(w http.ResponseWriter, r *http.Request) error {
	if r.ContentLength == 0 || !slices.ContainsFunc(bodiless, func(prefix string) bool { return strings.HasPrefix(r.Pattern, prefix) }) {
		return nil
	}
	body, release, err := s.bodies.read(w, r)
	defer release()
	if err != nil {
		return err
	}
	switch string(bytes.TrimSpace(body)) {
	case "", "{}", "[]", "null", `""`:
		return nil
	}
	if strings.HasPrefix(r.Pattern, "GET /v1/call/") {
		return badArgument("GET takes no request body: put the arguments in the path, or use POST")
	}
	return badArgument("%s %s takes no request body; nothing happened", r.Method, r.URL.Path)
}

// surplusWarning returns a warning if the call passes a value for which m has no parameter,
// and otherwise "".
func (c *call) surplusWarning(m command.Method) string {
	if slices.Contains(m.Params, "...") {
		return ""
	}
	for i := len(m.Params); i < len(c.args); i++ {
		if c.args[i] != nil {
			name := c.object + ":" + c.method
			return fmt.Sprintf("%s: argument #%d has no parameter; the usage is %s(%s)", name, i+1, name, strings.Join(m.Params, ", "))
		}
	}
	return ""
}

// warn adds a warning to the job's result, unless text is empty.
func (j *job) warn(text string) {
	if text != "" {
		j.warnings = append(j.warnings, text)
	}
}

// appendWarnings appends the field "warnings" to an open JSON object, if there are any.
func appendWarnings(b []byte, warnings []string) []byte {
	if len(warnings) == 0 {
		return b
	}
	list, _ := json.Marshal(warnings) // strings always encode
	return append(append(b, `,"warnings":`...), list...)
}
