//go:build !js

package shell

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/internal/shell/luatable"
)

const (
	httpTimeout = 10 * time.Second
	// httpBytesMax bounds a response body, which is held in memory as one string.
	httpBytesMax = 16 << 20
)

// openHTTP defines http.get(url [, options]) and http.post(url, body [, options]). Both
// block only the calling task.
func (s *Session) openHTTP(l *lua.LState) {
	l.SetGlobal("http", functions(l, luastd.Library{
		"get":  func(l *lua.LState) int { return s.luaHTTP(l, http.MethodGet, "", 2) },
		"post": func(l *lua.LState) int { return s.luaHTTP(l, http.MethodPost, l.CheckString(2), 3) },
	}))
}

// luaHTTP sends a request and returns {status, ok, body, headers}. It raises an error for a
// network failure, a timeout or an oversized body, but not for an HTTP error status.
func (s *Session) luaHTTP(l *lua.LState, method, body string, optionsAt int) int {
	url := l.CheckString(1)
	options := l.OptTable(optionsAt, l.NewTable())
	timeout := httpTimeout
	if v := options.RawGetString("timeout"); v != lua.LNil {
		n, ok := v.(lua.LNumber)
		if !ok || !(n > 0 && n <= lua.LNumber(maxSeconds)) {
			l.ArgError(optionsAt, "timeout must be a positive number of seconds, at most one day")
		}
		timeout = time.Duration(float64(n) * float64(time.Second))
	}
	ctx, cancel := context.WithTimeout(s.sched.current.ctx, timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		l.ArgError(1, err.Error())
	}
	if headers, ok := options.RawGetString("headers").(*lua.LTable); ok {
		luatable.ForEach(headers, func(k, v lua.LValue) {
			req.Header.Set(k.String(), v.String())
		})
		if host := req.Header.Get("Host"); host != "" { // net/http ignores it among the headers
			req.Host = host
		}
	}
	var resp *http.Response
	var got []byte
	over := make(chan struct{})
	s.must(l, s.Wait(func(wake func()) {
		go func() {
			resp, got, err = fetch(req)
			close(over)
			wake()
		}()
	}))
	<-over
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		l.RaiseError("http: %s: no response within %v", url, timeout)
	case err != nil:
		l.RaiseError("http: %s", err.Error())
	}
	if resp.Request.Method != method && !seesOther(resp) {
		s.warn(l, diag.IgnoredArgument, "http.post: a redirect turned the request into a GET without its body, so the response is not to the POST; use the final URL")
	}
	headers := l.NewTable()
	for name, values := range resp.Header {
		headers.RawSetString(strings.ToLower(name), lua.LString(strings.Join(values, ", ")))
	}
	t := l.NewTable()
	t.RawSetString("status", lua.LNumber(resp.StatusCode))
	t.RawSetString("ok", lua.LBool(resp.StatusCode >= 200 && resp.StatusCode < 300))
	t.RawSetString("body", lua.LString(got))
	t.RawSetString("headers", headers)
	return Return(l, t)
}

// seesOther reports whether a 303 led to resp. That is how a server responds to a POST that it
// has processed.
func seesOther(resp *http.Response) bool {
	for r := resp.Request.Response; r != nil; r = r.Request.Response {
		if r.StatusCode == http.StatusSeeOther && r.Request.Method == http.MethodPost {
			return true
		}
	}
	return false
}

// maxSeconds is the maximum request timeout.
const maxSeconds = 24 * 60 * 60

func fetch(req *http.Request) (*http.Response, []byte, error) {
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, httpBytesMax+1))
	if err == nil && len(body) > httpBytesMax {
		err = fmt.Errorf("%s: response body exceeds %d bytes", req.URL, httpBytesMax)
	}
	return resp, body, err
}
