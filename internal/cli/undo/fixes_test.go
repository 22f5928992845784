package undo

import (
	"fmt"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// deployRates deploys two scripts together, each of which records its rate for a sale. It returns the index.
func (s *scene) deployRates(tax, shipping int) uint64 {
	s.t.Helper()
	const source = `local O = object %q function O:init() self.cents = {} end function O.replicated:add() table.insert(self.cents, %d) end`
	_, index, err := s.client.Deploy(s.t.Context(), []client.Script{
		{Name: "tax.lua", Source: fmt.Sprintf(source, "tax", tax)},
		{Name: "shipping.lua", Source: fmt.Sprintf(source, "shipping", shipping)},
	})
	s.must(err)
	s.call("tax:add")
	s.call("shipping:add")
	return index
}

func TestSeveralFixes(t *testing.T) {
	effort.Long(t)
	const rates = "{tax.cents, shipping.cents}"
	runStories(t, []story{
		{"each apply from their own deploys on, also in the undos that replay them", func(s *scene) {
			s.deployRates(19, 5)
			oldest, older := s.call("bank:add", "ann", 1), s.call("bank:add", "ann", 2)
			s.mustUndo(fixing(s.accepting(s.deployRates(190, 6)), s.deployRates(19, 6)))
			s.mustUndo(fixing(s.accepting(s.deployRates(19, 70)), s.deployRates(19, 7)))
			for _, index := range []uint64{older, oldest} {
				s.undoAsAdvised(index)
				s.expect(rates, "[[19,19,19,19,19],[5,6,6,7,7]]")
			}
			s.expect("bank.cents.ann", "1000")
		}},
		{"pass on to the fix of a fix", func(s *scene) {
			s.deployRates(19, 5)
			bad, wrongFix := s.deployRates(190, 5), s.deployRates(91, 5)
			s.mustUndo(fixing(s.accepting(bad), wrongFix))
			o := fixing(s.accepting(wrongFix), s.deployRates(20, 5))
			s.mustUndo(s.adding(o, s.advised(o, "to this one: ")))
			s.expect("tax.cents", "[19,20,20,20]")
		}},
		{"replace the fix of an earlier undo only together with that undo", func(s *scene) {
			s.deployRates(19, 5)
			bad, wrongFix := s.deployRates(190, 5), s.deployRates(91, 5)
			s.mustUndo(fixing(s.accepting(bad), wrongFix))
			o := fixing(s.accepting(bad, wrongFix), s.deployRates(20, 5))
			s.mustUndo(s.adding(o, s.advised(o, "by adding its index: ")))
			s.expect("tax.cents", "[19,20,20,20]")
		}},
		{"stay when an undo that they share is taken back in part", func(s *scene) {
			s.deployRates(19, 5)
			older := s.call("bank:add", "ann", 1)
			wrong := s.mustUndo(fixing(s.accepting(s.deployRates(20, 5)), s.deployRates(19, 5))).Index
			s.mustUndo(fixing(s.accepting(s.deployRates(19, 70)), s.deployRates(19, 7)))
			s.undoAsAdvised(older)
			s.mustUndo(s.adding(s.accepting(), s.advised(s.accepting(wrong), "these arguments instead: ")))
			s.expect(rates, "[[19,20,19,19,19],[5,5,5,7,7]]")
			s.expect("bank.cents.ann", "1000")
		}},
		{"are refused unless each deploy has exactly one", func(s *scene) {
			s.deployRates(19, 5)
			a, b, c, d := s.deployRates(190, 5), s.deployRates(1900, 5), s.deployRates(20, 5), s.deployRates(21, 5)
			for arguments, text := range map[string]string{
				fmt.Sprint("--fix ", c, " ", a, " ", b, " --fix ", d):     "follows no deploy",
				fmt.Sprint(a, " --fix ", c, " ", a, " ", b, " --fix ", d): "has both --fix",
				fmt.Sprint(a, " --fix ", b, " ", b, " --fix ", d, " ", c): "pass its index as --fix",
				fmt.Sprint(a, " --fix ", d, " ", b, " --fix ", c):         "between the mistake and its fix",
				fmt.Sprint(a, " --fix ", c, " ", b, " --fix ", d):         "between the mistake and its fix",
			} {
				s.expectRefusal(s.adding(s.accepting(), arguments), text)
			}
		}},
	})
}
