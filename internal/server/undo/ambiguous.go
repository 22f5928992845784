package undo

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

// Some later calls changed nothing, and would take effect without the mistake. The log can't tell whether
// they should. One that repeats an undone call may be a duplicate, or part of a corrected run. A pop
// that found nothing may be a claim that failed, or a deletion. So they block the undo until the
// operator answers with --rerun or --skip.

// An original is an undone call that a later one may repeat.
type original struct {
	index    uint64 // for a row of an import, that of the first row
	imported bool
}

// An answer records what --rerun or --skip did with an ambiguous call.
type answer struct {
	index    uint64
	original uint64 // the index of the call that it repeats, or 0
	method   string // prototype:method
	traits   traits
	rerun    bool
}

// isAmbiguous reports whether a call that changed nothing may have been meant to take effect.
func (r *Replay) isAmbiguous(s *step) bool {
	_, repeats := r.originals[r.hashWithSender(s)]
	return repeats || r.isPop(s)
}

// followAmbiguous follows such a call, which returns the given result without the mistake.
func (r *Replay) followAmbiguous(s *step, rerun func() *luafsm.Effect, result []byte) error {
	repeated, repeats := r.originals[r.hashWithSender(s)]
	sameResult := bytes.Equal(result, s.real.Result)
	a := answer{index: s.real.Index, original: repeated.index, method: r.methodOf(s), traits: traitsOf(&s.Command)}
	switch {
	case repeats && isSingleCall(r.mistake.name): // running it would make the whole mistake again
	case !command.Succeeded(result):
	case slices.Contains(r.mistake.name.Skip, a.method):
		r.answers = append(r.answers, a)
	case slices.Contains(r.mistake.name.Rerun, a.method):
		s.meant = true
		err := r.runAndJudge(s, rerun)
		if !changedNothing(s.ideal) {
			a.rerun = true
			r.answers = append(r.answers, a)
			r.Reruns++
		}
		return err
	case repeated.imported && sameResult: // a corrected import has the rows that were right again, and means them
		return r.runAndJudge(s, rerun)
	default:
		s.ideal = r.ideal.WithoutQuota(rerun)
		if !changedNothing(s.ideal) {
			kind := EmptyPop
			if repeats {
				kind = Ambiguous
			}
			r.find(kind, s, result, nil)
			return r.settle(s)
		}
	}
	if repeats {
		r.Duplicates++
	} else if !sameResult {
		r.find(Declined, s, result, nil)
	}
	return nil
}

// isSingleCall reports whether an undo takes back only one call or chunk, apart from a deploy.
func isSingleCall(u command.Undo) bool {
	most := 1
	if u.Fix != 0 {
		most++
	}
	return len(u.Indexes) <= most && len(u.Imports)+len(u.Selections) == 0
}

// checkAnswers returns an error if --rerun or --skip reverses what an earlier undo has decided for its own
// mistake. They apply to whole methods, so an answer that is meant for this mistake also reaches that one.
func (r *Replay) checkAnswers(index uint64, earlier command.Undo) error {
	var revived []uint64
	for _, a := range r.answers {
		repeats := a.original != 0
		if repeats && !hasIndex(earlier.Indexes, a.original) && !a.traits.selectedBy(earlier.Selections, a.original) {
			continue
		}
		skipped := slices.Contains(earlier.Skip, a.method) || repeats && isSingleCall(earlier)
		switch {
		case a.rerun && skipped:
			revived = append(revived, a.index)
		case !a.rerun && !skipped && slices.Contains(earlier.Rerun, a.method):
			return fmt.Errorf("--skip would drop the call at %d, which the undo at index %d let take effect; pass --rerun %s instead, and add the indexes of the calls to leave out",
				a.index, index, a.method)
		}
	}
	if len(revived) > 0 {
		return fmt.Errorf("--rerun would run calls that the undo at index %d left out; add their indexes: %s", index, command.Undo{Indexes: revived}.Arguments())
	}
	return nil
}

// noteMethods crosses off the methods of --rerun and --skip that the deployed scripts define.
func (r *Replay) noteMethods() {
	outline := r.real.Outline()
	r.unknownMethods = slices.DeleteFunc(r.unknownMethods, func(text string) bool {
		prototype, name, _ := strings.Cut(text, ":")
		methods, _ := outline.Methods(prototype)
		kind, defined := methods[name]
		return text == command.Exec.String() || defined && kind == command.Replicated && outline.Prototype(prototype) == prototype
	})
}

// checkMethods returns an error for a method of --rerun or --skip that has not existed since the mistake.
func (r *Replay) checkMethods() error {
	if len(r.unknownMethods) == 0 {
		return nil
	}
	text := r.unknownMethods[0]
	object, _, _ := strings.Cut(text, ":")
	if prototype := r.real.Outline().Prototype(object); prototype != "" && prototype != object {
		return fmt.Errorf("unknown method %q: --rerun and --skip take PROTOTYPE:METHOD, and %s is an instance of %s", text, object, prototype)
	}
	return fmt.Errorf("unknown method %q: --rerun and --skip take a replicated method, as PROTOTYPE:METHOD", text)
}
