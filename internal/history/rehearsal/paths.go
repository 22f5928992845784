package rehearsal

import (
	"context"
	"maps"
	"slices"

	"github.com/syncsh/syncsh/internal/history"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

// findPaths runs the example of a difference with both the old and the new scripts, and
// records where the resulting states differ.
func (p *Past) findPaths(ctx context.Context, t *tally, d *Difference) error {
	was, err := p.At(ctx, d.Index)
	if err != nil {
		return err
	}
	is, err := p.At(ctx, d.Index-1)
	if err != nil {
		return err
	}
	scripts := t.outdated.replaced
	if d.scripts != nil {
		scripts = d.scripts
	}
	if scripts, err = t.withRetired(ctx, is, scripts); err != nil {
		return err
	}
	undeployed := is.Publish()
	defer undeployed.Release()
	if err := deployNow(is, scripts, t.rules); err != nil {
		return err
	}
	deployed := is.Publish()
	defer deployed.Release()
	err = p.Entries(raft.Index(d.Index-1), func(e raft.Entry) error {
		is.Apply(only(e, raft.Index(d.Index)), &luafsm.Results{Each: nothing})
		return history.ErrEnough
	})
	if err != nil {
		return err
	}
	before, after := was.Publish(), is.Publish()
	defer before.Release()
	defer after.Release()
	// The deploy may create or migrate objects that the call does not use.
	objects := map[string]bool{}
	for _, name := range slices.Concat(before.Objects(), after.Objects()) {
		objects[name] = undeployed.HasValue(name, nil) == deployed.HasValue(name, nil)
	}
	for _, name := range luafsm.Migrated(undeployed, deployed) {
		objects[name] = false
	}
	maps.DeleteFunc(objects, func(_ string, compared bool) bool { return !compared })
	d.Paths, d.PathsLeftOut, err = luafsm.Compare(before, after, slices.Sorted(maps.Keys(objects)))
	return err
}
