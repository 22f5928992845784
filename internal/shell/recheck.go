package shell

import (
	"strings"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// The cluster rejects a call that an outdated catalog has prepared. A local method never
// reaches the cluster, so the client must ask whether its scripts are still the deployed ones.

const (
	// recheckEvery is how long a catalog is trusted, and the timeout of its check.
	recheckEvery = time.Second
	// recheckBackoff follows a failed check, so that local methods still run during an outage.
	recheckBackoff = 10 * time.Second
)

// methodToCall is like findMethod, but does not return a local method that a deploy has replaced.
func (s *Session) methodToCall(l *lua.LState, object, method string) (command.Method, error) {
	m, err := s.findMethod(object, method)
	if err != nil || m.Kind != command.Local || !s.recheckDue(l) {
		return m, err
	}
	s.catalog.recheckAt = time.Now().Add(recheckEvery)
	outdated, err := s.catalogOutdated()
	if outdated {
		err = s.refresh(l, object)
	}
	if err != nil {
		s.catalog.recheckAt = time.Now().Add(recheckBackoff)
	}
	return s.findMethod(object, method)
}

// noLongerQuery reports whether a query failed because a deploy has changed the method's kind.
// The catalog is then up to date, and the call can be prepared again.
func (s *Session) noLongerQuery(l *lua.LState, object, method string, failed error) bool {
	if !hasCode(failed, command.CodeBadArgument) || !strings.HasSuffix(failed.Error(), "method, not a query") || s.lookUp(l, object) != nil {
		return false
	}
	m, err := s.findMethod(object, method)
	return err == nil && m.Kind != command.QueryOnly
}

// recheckDue reports whether the catalog must be checked before a local method is called. A
// simulation knows of its own deploys. A call from a deployed script is never delayed, since
// it may be renewing a lease.
func (s *Session) recheckDue(l *lua.LState) bool {
	if s.conf.World != nil || time.Now().Before(s.catalog.recheckAt) {
		return false
	}
	caller, ok := l.GetStack(1)
	if !ok {
		return true
	}
	v, _ := l.GetInfo("f", caller, lua.LNil)
	f, ok := v.(*lua.LFunction)
	return !ok || f.IsG || f.Env == s.lua.G.Global
}

// catalogOutdated reports whether the cluster's scripts differ from the catalog's. Unlike
// request, it does not wait for asynchronous calls.
func (s *Session) catalogOutdated() (bool, error) {
	t, code := s.sched.current, s.catalog.get().Code
	query := command.AppendCatalogQuery(nil, command.CatalogQuery{Code: code})
	mode := wire.Bounded(recheckEvery)
	if s.Stale.Load() {
		mode = wire.Stale
	}
	var r command.Result
	var failed error
	if err := t.wait(func(wake func()) {
		s.send(t.ctx, t.proc.cluster, wire.OpQuery, mode, recheckEvery, query, func(got command.Result, err error) {
			r, failed = got, err
			wake()
		})
	}); err != nil {
		return false, err
	}
	if failed != nil {
		return false, failed
	}
	now, err := command.DecodeCatalogResult(r.Values)
	return err == nil && now.Code != code, err
}
