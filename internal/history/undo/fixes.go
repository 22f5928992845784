package undo

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/history"
)

// findFixes gives each deploy of the mistake its fix, and looks up the scripts of those.
func (m *Mistake) findFixes(ctx context.Context, logs *history.Past, requested []command.Fix) error {
	fixes := joinedFixes(requested)
	if len(fixes) == 1 { // wherever it stands on the command line
		fixes[0].Of = m.deploys
	}
	m.fixed = map[uint64][]deployed{}
	for _, fix := range fixes {
		c, err := commandAt(logs, fix.By)
		if err != nil {
			return err
		}
		fix.Of = ascending(slices.DeleteFunc(slices.Clone(fix.Of), func(index uint64) bool { return !hasIndex(m.deploys, index) }))
		if err := m.checkFix(fix, &c); err != nil {
			return err
		}
		if m.fixed[fix.By], err = scriptsOf(ctx, logs, fix.By, &c); err != nil {
			return err
		}
		m.name.Fixes = append(m.name.Fixes, fix)
	}
	for _, bad := range m.deploys {
		if m.name.FixOf(bad) <= bad {
			return fmt.Errorf("index %d is a deploy: deploy the correction, and pass its index as --fix after this one; 'syncsh scripts' shows it", bad)
		}
	}
	return nil
}

// scriptsOf returns the scripts of the deploy c at an index. Only the state after it shows their rules.
func scriptsOf(ctx context.Context, logs *history.Past, index uint64, c *command.Command) (scripts []deployed, err error) {
	after, err := logs.At(ctx, index)
	if err != nil {
		return nil, err
	}
	rules := after.Setup().Rules()
	for _, script := range c.Scripts {
		scripts = append(scripts, deployed{script, rules[script.Name]})
	}
	return scripts, nil
}

// checkFix returns an error unless a fix, which is the command c, can join those that the mistake has.
func (m *Mistake) checkFix(fix command.Fix, c *command.Command) error {
	switch {
	case !c.Kind.Deploys():
		return fmt.Errorf("--fix: index %d is not a deploy; 'syncsh scripts' shows the index of each script's last one", fix.By)
	case len(m.deploys) == 0:
		return fmt.Errorf("--fix: no index to undo is a deploy")
	case len(fix.Of) == 0:
		return fmt.Errorf("--fix %d follows no deploy; put each --fix after the deploys that it has corrected", fix.By)
	}
	for _, bad := range fix.Of {
		if other := m.name.FixOf(bad); other != 0 {
			return fmt.Errorf("the deploy at index %d has both --fix %d and --fix %d; leave out one of them", bad, other, fix.By)
		}
	}
	return nil
}

// isFix reports whether the deploy at an index has corrected one of the mistake's.
func (m *Mistake) isFix(index uint64) bool {
	_, found := m.fixed[index]
	return found
}

// joinedFixes returns one Fix for each correcting deploy, in the order of the log.
func joinedFixes(all []command.Fix) (fixes []command.Fix) {
	for _, fix := range all {
		at, found := slices.BinarySearchFunc(fixes, fix.By, func(f command.Fix, by uint64) int { return cmp.Compare(f.By, by) })
		if !found {
			fixes = slices.Insert(fixes, at, command.Fix{By: fix.By})
		}
		fixes[at].Of = union(fixes[at].Of, fix.Of)
	}
	return fixes
}

// otherwiseFixed returns a deploy of the mistake that an earlier undo has given another fix, or 0.
func (m *Mistake) otherwiseFixed(earlier command.Undo) uint64 {
	for _, bad := range m.deploys {
		if fix := earlier.FixOf(bad); fix != 0 && fix != m.name.FixOf(bad) {
			return bad
		}
	}
	return 0
}
