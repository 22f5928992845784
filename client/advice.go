package client

import (
	"cmp"
	"context"
	"fmt"
	"hash/maphash"
	"maps"
	"math"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/api"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/lint"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/internal/wire"
)

// This file has the warnings that depend on the deployed scripts. Each check starts after its
// operation has succeeded, and can't change the outcome.

const (
	// A client checks this many forms of calls, each on this many objects, and this many chunks.
	formsMax, objectsPerFormMax, chunksMax = 1000, 16, 100
	// checkRetriesMax limits how many checks of calls a client repeats after a failure.
	checkRetriesMax = 10
	// callAdviceWait limits how long a check may delay a call. It then continues in the background.
	callAdviceWait = 100 * time.Millisecond
)

// A callForm is what a check of a call depends on, apart from the object.
type callForm struct {
	method      string
	args        int
	hasDuration bool
	hasTiny     bool
}

// An adviser records what a client has checked.
type adviser struct {
	// checked lists the objects on which each form has been checked. Calls read it without a
	// lock, so it is replaced rather than modified.
	checked atomic.Pointer[map[callForm][]string]
	catalog atomic.Pointer[api.Catalog] // saves downloading unchanged scripts again
	failed  atomic.Int64                // checks of calls that could not read the catalog

	mu     sync.Mutex // guards chunks, and the replacement of checked
	chunks []uint64   // hashes of the chunks that have been checked
}

// needsCheck reports whether a call is unchecked and within the limits. Those bound the record
// to about 5 MB; the cluster rejects longer names anyway.
func needsCheck(checked map[callForm][]string, form callForm, object string) bool {
	if max(len(form.method), len(object)) > wire.NameBytesMax {
		return false
	}
	objects := checked[form]
	return len(checked) < formsMax && len(objects) < objectsPerFormMax && !slices.Contains(objects, object)
}

// isFirstCall reports whether a call should be checked, and records that it has been.
func (a *adviser) isFirstCall(form callForm, object string) bool {
	if checked := a.checked.Load(); checked != nil && !needsCheck(*checked, form, object) {
		return false
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	next := map[callForm][]string{}
	if checked := a.checked.Load(); checked != nil {
		maps.Copy(next, *checked)
	}
	if !needsCheck(next, form, object) {
		return false
	}
	form.method = strings.Clone(form.method) // either name may be part of a large string
	next[form] = append(slices.Clip(next[form]), strings.Clone(object))
	a.checked.Store(&next)
	return true
}

// retryLater makes the next such call repeat a check that has failed. It returns false once too
// many have failed, so that a lasting failure doesn't add a request to every call.
func (a *adviser) retryLater(form callForm, object string) bool {
	if a.failed.Add(1) > checkRetriesMax {
		return false
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	next := maps.Clone(*a.checked.Load())
	form.method = strings.Clone(form.method) // an assignment replaces the key too
	next[form] = slices.DeleteFunc(slices.Clone(next[form]), func(name string) bool { return name == object })
	a.checked.Store(&next)
	return true
}

var chunkSeed = maphash.MakeSeed()

// isFirstRun is like isFirstCall, for a chunk of Lua and its number of arguments.
func (a *adviser) isFirstRun(source string, args int) bool {
	hash := maphash.String(chunkSeed, source) + uint64(args)
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.chunks) >= chunksMax || slices.Contains(a.chunks, hash) {
		return false
	}
	a.chunks = append(a.chunks, hash)
	return true
}

// advise runs a check in the background and reports its warnings. It returns when the check
// ends, when ctx is done, or after wait.
func (c *Client) advise(ctx context.Context, wait time.Duration, check func() []string) {
	if c.cfg.SkipChecks {
		return
	}
	done := make(chan struct{})
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return
	}
	c.running.Go(func() {
		defer close(done)
		for _, text := range check() {
			c.warn("%s", text)
		}
	})
	c.mu.Unlock()
	select {
	case <-done:
	case <-ctx.Done():
	case <-time.After(wait):
	}
}

// queryOnce returns a function that runs a check's queries. It doesn't retry, so that a check
// never makes the client switch nodes.
func (c *Client) queryOnce(mode Mode) api.QueryFunc {
	return func(query []byte) (Result, error) {
		return c.once(c.ctx, request{op: wire.OpQuery, mode: mode, payload: query}, c.cfg.Timeout)
	}
}

// readCatalog returns a catalog in which the scripts and the named object are up to date.
func (c *Client) readCatalog(mode Mode, object string) (*api.Catalog, error) {
	known := c.advice.catalog.Load()
	if known == nil {
		known = new(api.Catalog)
	}
	catalog, err := known.Update(c.queryOnce(mode), object)
	if err == nil {
		c.advice.catalog.Store(catalog)
	}
	return catalog, err
}

// unchecked returns the warning for a check that has failed. Closing the client is no failure.
func (c *Client) unchecked(what string, err error) []string {
	if c.Closed() {
		return nil
	}
	return []string{fmt.Sprintf("%s could not be checked: %v", what, err)}
}

// checkCall warns of surplus arguments, and of a wrong unit where seconds are expected. Only
// the first call of each form is checked, so the others cost one lookup in a map.
func (c *Client) checkCall(ctx context.Context, mode Mode, object, method string, args []any) {
	if runtime.GOOS == "js" { // the playground links Watch without using it, and its size is limited
		return
	}
	if c.cfg.OneShot || c.cfg.SkipChecks {
		return
	}
	n := len(args)
	for n > 0 && args[n-1] == nil {
		n--
	}
	form := callForm{method, n, slices.ContainsFunc(args, isDuration), slices.ContainsFunc(args, isTiny)}
	if n == 0 || !c.advice.isFirstCall(form, object) {
		return
	}
	// The check may outlast the call, so it must not keep args.
	given, durations, tiny := make([]any, n), make([]bool, n), make([]bool, n)
	for i, arg := range args[:n] {
		if arg != nil {
			given[i] = true
		}
		durations[i] = isDuration(arg)
		tiny[i] = isTiny(arg)
	}
	c.advise(ctx, callAdviceWait, func() (warnings []string) {
		catalog, err := c.readCatalog(mode, object)
		if err != nil {
			if c.advice.retryLater(form, object) {
				return nil
			}
			return c.unchecked("the arguments of "+object+":"+method, err)
		}
		o, _ := catalog.Object(object)
		m, ok := o.Method(method)
		if !ok {
			return nil
		}
		if text := api.SurplusWarning(object, m, given); text != "" {
			warnings = append(warnings, text)
		}
		for i, name := range m.Params[:min(n, len(m.Params))] {
			switch {
			case !command.NamesSeconds(name):
			case durations[i]:
				warnings = append(warnings, fmt.Sprintf("%s:%s: %s is a time.Duration, which is sent as nanoseconds; pass d.Seconds()", object, method, name))
			case tiny[i]:
				warnings = append(warnings, fmt.Sprintf("%s:%s: %s is less than %v; %s", object, method, name, unitlessMax, needsUnit))
			}
		}
		return warnings
	})
}

// checkPath warns if the path of a watch or a mirror names a method. All paths count as one form
// of call, so that a program with many of them leaves room for the checks of its calls.
func (c *Client) checkPath(ctx context.Context, object string, path []any) {
	if runtime.GOOS == "js" { // see checkCall
		return
	}
	if c.cfg.OneShot || c.cfg.SkipChecks || len(path) == 0 {
		return
	}
	field, ok := path[0].(string)
	form, name := callForm{}, object+"."+field
	if !ok || !c.advice.isFirstCall(form, name) {
		return
	}
	c.advise(ctx, callAdviceWait, func() []string {
		catalog, err := c.readCatalog(c.cfg.Mode, object)
		if err != nil {
			if c.advice.retryLater(form, name) {
				return nil
			}
			return c.unchecked("the path "+name, err)
		}
		o, _ := catalog.Object(object)
		if text := api.MethodPathWarning(o, []any{field}); text != "" {
			return []string{text}
		}
		return nil
	})
}

// isDuration reports whether v is a time.Duration whose unit matters.
func isDuration(v any) bool {
	d, _ := v.(time.Duration)
	return d != 0
}

// isTiny reports whether v looks like the seconds of a time.Duration without a unit, which is
// what a generated method sends for a bare 60.
func isTiny(v any) bool {
	seconds, _ := v.(float64)
	return seconds > 0 && seconds < 1 && lacksUnit(time.Duration(math.Round(seconds*float64(time.Second))))
}

// checkChunk warns of the arguments and options that a chunk passes to no effect. isWrite says
// that the chunk ran as a replicated call.
func (c *Client) checkChunk(ctx context.Context, mode Mode, source string, args int, isWrite bool) {
	if !c.advice.isFirstRun(source, args) {
		return
	}
	c.advise(ctx, c.cfg.Timeout, func() []string {
		catalog, err := c.readCatalog(mode, "")
		if err = cmp.Or(err, luacode.Incompatible()); err != nil {
			return c.unchecked("the Lua code", err)
		}
		called := lint.CalledByChunk(source, func(object string) *command.Description {
			if _, known := catalog.Object(object); known {
				return catalog.About(object)
			}
			if latest, err := c.readCatalog(mode, object); err == nil { // a catalog lists only some instances
				return latest.About(object)
			}
			return nil
		})
		warnings := lint.ChunkWarnings(source, args, called)
		if flag := lint.CommentedFlag(source); flag != "" && isWrite {
			warnings = append(warnings, flag+" inside the source is only a Lua comment; use ExecLuaDryRun or ExecLuaReadOnly")
		}
		return warnings
	})
}

// checkDrop warns of each script that still uses a dropped object.
func (c *Client) checkDrop(ctx context.Context, object string) {
	c.advise(ctx, c.cfg.Timeout, func() []string {
		catalog, err := c.readCatalog(Linearizable, object)
		if err = cmp.Or(err, luacode.Incompatible()); err != nil {
			return c.unchecked("the uses of "+object, err)
		}
		return lint.DropWarnings(catalog.Scripts, object)
	})
}

// checkUser warns of permissions that allow nothing, names that two users could share, and a
// cluster without a key.
func (c *Client) checkUser(ctx context.Context, name string, rights []string) {
	c.advise(ctx, c.cfg.Timeout, func() []string {
		parsed, err := access.ParseRights(rights)
		if err != nil || len(rights) == 0 { // a later release may know more permissions
			return nil
		}
		warnings, err := api.PermissionWarnings(c.queryOnce(Linearizable), name, parsed)
		if err != nil {
			return c.unchecked("the permissions of "+name, err)
		}
		status, err := c.NodeStatus(c.ctx)
		if err != nil {
			return append(warnings, c.unchecked("whether the node requires a login", err)...)
		}
		return append(warnings, api.KeyWarnings(status, name)...)
	})
}
