package shell

import (
	"context"
	"sync/atomic"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/catalog"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// A catalogCache holds the description of the objects that a session fetched last.
type catalogCache struct {
	current    atomic.Pointer[catalog.Catalog]
	leaderless atomic.Bool // it came from a stale read, because there was no leader

	// recheckAt is when it must next be checked; see methodToCall. Only the running task or
	// scheduler event may access it.
	recheckAt time.Time
}

func (c *catalogCache) get() *catalog.Catalog { return c.current.Load() }

// replace stores a catalog that was requested at the given time.
func (c *catalogCache) replace(listing *catalog.Catalog, leaderless bool, requested time.Time) {
	c.leaderless.Store(leaderless)
	c.recheckAt = requested.Add(recheckEvery)
	c.current.Store(listing)
}

// refresh reloads the description of the objects. The named objects are always included.
func (s *Session) refresh(l *lua.LState, names ...string) error {
	return s.readCatalog(l, func(query catalog.QueryFunc) (*catalog.Catalog, error) {
		if s.conf.World != nil { // simulations are small, and the playground shows every object
			return catalog.ReadFullCatalog(query)
		}
		return catalog.ReadCatalog(query, names...)
	})
}

// lookUp is like refresh for a single object, but cheap even if there are many objects.
func (s *Session) lookUp(l *lua.LState, name string) error {
	known := s.catalog.get()
	if !known.Partial {
		return s.refresh(l, name)
	}
	return s.readCatalog(l, func(query catalog.QueryFunc) (*catalog.Catalog, error) { return known.Update(query, name) })
}

// about returns a description that includes the named object, if it exists. It queries the
// cluster only if the cached catalog is partial and lacks the object.
func (s *Session) about(l *lua.LState, name string) (*command.Description, error) {
	var err error
	if _, known := s.Object(name); !known && s.catalog.get().Partial {
		err = s.lookUp(l, name)
	}
	return s.catalog.get().About(name), err
}

// readCatalog replaces the cached catalog. Without a leader, it falls back to a stale read.
func (s *Session) readCatalog(l *lua.LState, read func(catalog.QueryFunc) (*catalog.Catalog, error)) error {
	in := func(mode wire.Mode) catalog.QueryFunc {
		return func(query []byte) (command.Result, error) { return s.request(l, wire.OpQuery, mode, query) }
	}
	began := time.Now()
	c, err := read(in(s.mode()))
	if s.conf.World == nil && s.conf.Timeout > 0 {
		s.sched.current.looked = time.Since(began)
	}
	leaderless := hasCode(err, command.CodeNoLeader) && s.mode() != wire.Stale
	if leaderless {
		c, err = read(in(wire.Stale))
	}
	if err != nil {
		return err
	}
	s.catalog.replace(c, leaderless, began)
	return nil
}

// Refresh reloads the description of the objects, for example after a deploy. If there are
// many instances, the description may omit some, but it always includes the named ones.
func (s *Session) Refresh(ctx context.Context, names ...string) error {
	return s.do(ctx, func(t *task) error { return s.refresh(t.thread, names...) })
}

// Description returns the cached description of the objects.
func (s *Session) Description() *command.Description { return &s.catalog.get().Description }

// Partial reports whether the cached description omits some instances of prototypes.
func (s *Session) Partial() bool { return s.catalog.get().Partial }

// Leaderless reports whether the cached description may be out of date, because there was no leader.
func (s *Session) Leaderless() bool { return s.catalog.leaderless.Load() }
