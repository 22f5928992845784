package undo

import (
	"context"
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/history"
)

// A selection is never turned into a list of indexes. Find only keeps its first call, and the
// replay tests each later command as it passes.

// traits holds what the filters of a selection look at.
type traits struct {
	user, as       string
	object, method string
}

func traitsOf(c *command.Command) traits {
	return traits{command.UserOf(c.Login), c.As, c.Object, c.Method}
}

// selectedBy reports whether a command with these traits at an index is in one of the selections.
func (t traits) selectedBy(selections []command.Selection, index uint64) bool {
	return slices.ContainsFunc(selections, func(s command.Selection) bool {
		inRange := s.From <= index && index <= s.To
		userMatches := s.By == "" || s.By == t.user || s.By == t.as
		return inRange && userMatches && (s.Method == "" || s.Method == t.object+":"+t.method)
	})
}

// isSelectable reports whether a command is a call, or a chunk other than an undo.
func isSelectable(c *command.Command) bool {
	_, isUndo := c.Undo()
	return c.Kind == command.Call || (c.Kind == command.Exec && !isUndo)
}

// Unselected describes the drops and deploys of a user whose calls are undone. They stay in effect.
type Unselected struct {
	Drops, Deploys int
	Commands       []history.Logged // the first few
}

// findSelection looks up the first call of a selection, and the drops and deploys that it can't select. The whole
// range must be in the log: if it reached into the future, repeating the undo would take back more.
func (m *Mistake) findSelection(ctx context.Context, logs *history.Past, s command.Selection) error {
	var first history.Logged
	searched := m.name.Selections[:len(m.Selected)]
	err := logs.Commands(ctx, s.From, s.To, func(logged history.Logged) bool {
		c, err := command.Decode(logged.Command)
		if err != nil || !traitsOf(&c).selectedBy([]command.Selection{s}, logged.Index) {
			return true
		}
		switch {
		case isSelectable(&c) && first.Index == 0:
			first = logged.Clone()
		case !traitsOf(&c).selectedBy(searched, logged.Index):
			m.noteUnselected(&c, logged)
		}
		return first.Index == 0 || s.Method == "" // only calls have a method
	})
	switch {
	case err != nil:
		return err
	case first.Index == 0:
		return fmt.Errorf("no call matches %s, and a range selects no drop or deploy; 'syncsh log cat' shows each call's user and object", s)
	}
	m.Selected = append(m.Selected, first)
	return nil
}

// noteUnselected records a drop, or a deploy that the request does not name.
func (m *Mistake) noteUnselected(c *command.Command, logged history.Logged) {
	switch {
	case c.Kind == command.Drop, c.Kind == command.DropAll:
		m.Unselected.Drops++
	case c.Kind.Deploys() && !m.names(logged.Index) && !m.isFix(logged.Index):
		m.Unselected.Deploys++
	default:
		return
	}
	if len(m.Unselected.Commands) < samplesMax {
		m.Unselected.Commands = append(m.Unselected.Commands, logged.Clone())
	}
}

// contains reports whether a selection has every call that another can have.
func contains(outer, inner command.Selection) bool {
	coversRange := outer.From <= inner.From && inner.To <= outer.To
	coversUser := outer.By == "" || outer.By == inner.By
	return coversRange && coversUser && (outer.Method == "" || outer.Method == inner.Method)
}

// selects reports whether the mistake's selections include a step, and remembers that.
func (r *Replay) selects(s *step) bool {
	index := s.actual.Index
	if !traitsOf(&s.Command).selectedBy(r.mistake.name.Selections, index) || !isSelectable(&s.Command) {
		return false
	}
	r.selected = append(r.selected, index)
	return true
}
