package undo

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/history"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// logged returns the undo at an index as the log has it.
func (s *scene) logged(index uint64) command.Undo {
	s.t.Helper()
	logs, err := history.Open("data", s.Configs[0].FS)
	s.must(err)
	logged, err := logs.CommandAt(index)
	s.must(err)
	c, err := command.Decode(logged.Command)
	s.must(err)
	u, _ := c.Undo()
	return u
}

func TestImportOfOneIndex(t *testing.T) {
	effort.Long(t)
	// importBoth imports a wrong account, and then payments of which only the first is for that one.
	importBoth := func(s *scene) (bad, blocked uint64) {
		bad = s.importRows("bank:set", []any{"test", 0}, []any{"demo", 0})[1]
		return bad, s.importRows("bank:add", []any{"test", 1}, []any{"ann", 2}, []any{"bob", 4})[0]
	}
	runStories(t, []story{
		{"is printed for a block under a bare --import", func(s *scene) {
			bad, _ := importBoth(s)
			o := s.accepting(bad)
			o.Import = true
			report := s.expectRefusal(o, "blocked")
			s.mustUndo(s.adding(s.options(report.Blocks[0].Indexes...), report.Command))
			s.expect("bank.cents", `{"ann":1002,"bob":1004}`)
		}},
		{"leaves the single row of an earlier undo single", func(s *scene) {
			bad, blocked := importBoth(s)
			s.mustUndo(s.options(blocked))
			o := s.accepting(bad)
			o.Import = true
			s.mustUndo(o)
			s.expect("bank.cents", `{"ann":1002,"bob":1004}`)
		}},
		{"is what a later undo includes", func(s *scene) {
			older := s.importRows("bank:add", []any{"ann", 8}, []any{"ann", 16})[0]
			bad, blocked := importBoth(s)
			o := s.options(blocked)
			o.Imports = []uint64{bad}
			s.mustUndo(o)
			s.undoAcross(older)
			s.expect("bank.cents", `{"ann":1018,"bob":1004}`)
		}},
		{"is advised for the other part of a resumed import", func(s *scene) {
			s.importRows("bank:add", []any{"ann", 1}, []any{"ann", 2})
			var out strings.Builder
			o := s.options(s.call("bank:add", "bob", 1))
			o.Imports = s.importRows("bank:add", []any{"ann", 4}, []any{"ann", 8})[1:]
			dry := o
			dry.DryRun = true
			dry.Out = &out
			s.mustUndo(dry)
			s.mustUndo(s.adding(o, regexp.MustCompile(`--import=\d+`).FindString(out.String())))
			s.expect("bank.cents", `{"ann":1000,"bob":1000}`)
		}},
		{"must name a row", func(s *scene) {
			bad, _ := importBoth(s)
			o := s.options()
			o.Imports = []uint64{bad, s.call("bank:add", "ann", 1)}
			s.expectRefusal(o, fmt.Sprintf("index %d is not a row", o.Imports[1]))
		}},
		{"leaves a bare --import as it was", func(s *scene) {
			o := s.options(importBoth(s))
			o.Import = true
			if report := s.mustUndo(o); report.Command != "" {
				s.t.Errorf("an undo that needs nothing more prints %q", report.Command)
			}
			s.expect("bank.cents", `{"ann":1000,"bob":1000}`)
		}},
	})
}
