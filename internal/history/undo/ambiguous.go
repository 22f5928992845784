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

// An answer records what the replay did with an ambiguous call.
type answer struct {
	index    uint64
	original uint64 // the index of the call that it repeats, or 0
	method   string // prototype:method
	traits   traits
	rerun    bool
	// byDefault is set for a row that repeats one of an undone import, and takes effect unless --skip says otherwise.
	byDefault bool
	retry     bool // it has the key of an undone payment
}

// isAmbiguous reports whether a call that changed nothing may have been meant to take effect.
func (r *Replay) isAmbiguous(s *step) bool {
	_, repeats := r.originals[r.hashWithSender(s)]
	return repeats || r.isPop(s)
}

// followAmbiguous follows such a call.
func (r *Replay) followAmbiguous(s *step, rerun func() *luafsm.Effect, t trial) error {
	result := t.result
	repeated, repeats := r.originals[r.hashWithSender(s)]
	if repeats && t.retries {
		return r.followRetry(s, rerun, repeated, t)
	}
	sameResult := bytes.Equal(result, s.actual.Result)
	a := answer{index: s.actual.Index, original: repeated.index, method: r.methodOf(s), traits: traitsOf(&s.Command)}
	a.byDefault = repeated.imported && sameResult && t.hasEffect
	switch {
	case !command.Succeeded(result):
	case slices.Contains(r.mistake.name.Skip, a.method):
		r.answers = append(r.answers, a)
	case slices.Contains(r.mistake.name.Rerun, a.method):
		s.meant = true
		err := r.runAndJudge(s, rerun)
		if !changedNothing(s.repaired) {
			a.rerun = true
			r.answers = append(r.answers, a)
			r.Reruns++
		}
		return err
	case repeated.imported && sameResult: // a corrected import has the rows that were right again, and means them
		if t.hasEffect {
			a.rerun = true
			r.answers = append(r.answers, a)
		}
		return r.runAndJudge(s, rerun)
	default:
		s.repaired = r.repaired.WithoutQuota(rerun)
		if !changedNothing(s.repaired) {
			kind := EmptyPop
			if repeats {
				kind = Ambiguous
			}
			r.find(kind, s, result, nil)
			s.asked = true
			return r.settle(s)
		}
	}
	if repeats {
		r.Duplicates = append(r.Duplicates, s.actual.Index)
	} else if !sameResult {
		r.find(Declined, s, result, nil)
	}
	return nil
}

// isSingleCall reports whether an undo takes back only one call or chunk, apart from a deploy for each fix.
func isSingleCall(u command.Undo) bool {
	return len(u.Indexes) <= 1+len(u.Fixes) && len(u.Imports)+len(u.Selections) == 0
}

// decidedBy reports whether an earlier undo has decided on the call of an answer, and that decision still binds.
func (r *Replay) decidedBy(earlier loggedUndo, a answer) bool {
	undone := earlier.Indexes
	if a.byDefault { // its original stands for a whole import, and that undo may have named only the first row
		undone = earlier.Imports
	}
	concerned := a.original == 0 || hasIndex(undone, a.original) || a.traits.selectedBy(earlier.Selections, a.original)
	// A repetition of that undo may reverse its answers with a flag, but not with one whose meaning has changed.
	oldRerun := !earlier.NewerThan016 && slices.Contains(earlier.Rerun, a.method)
	changedMeaning := oldRerun && (a.retry || a.leftOutUnasked(earlier.Undo))
	overruled := earlier.repeated && r.hasFlagFor(a.method) && !changedMeaning
	return concerned && a.index < earlier.index && !overruled
}

// leftOutUnasked reports whether an earlier undo has left out the call whatever --rerun said. Up to release 0.16, that
// of a single call did so with all duplicates.
func (a answer) leftOutUnasked(earlier command.Undo) bool {
	return a.original != 0 && isSingleCall(earlier) && !earlier.NewerThan016
}

// checkAnswers returns an error if this undo reverses what an earlier one has decided for its own mistake.
// --rerun and --skip apply to whole methods, so an answer that is meant for this mistake also reaches that one.
func (r *Replay) checkAnswers(earlier loggedUndo) error {
	var revived []answer
	var paid command.Undo
	for _, a := range r.answers {
		if !r.decidedBy(earlier, a) {
			continue
		}
		skipped := slices.Contains(earlier.Skip, a.method) || a.leftOutUnasked(earlier.Undo)
		ran := !skipped && (slices.Contains(earlier.Rerun, a.method) || (a.byDefault && hasIndex(earlier.Imports, a.original)))
		switch {
		case a.retry:
			if ran && !earlier.NewerThan016 {
				paid.RerunIndexes = append(paid.RerunIndexes, a.index)
			}
		case a.rerun && skipped:
			revived = append(revived, a)
		case !a.rerun && ran:
			return argumentsErrorf("--skip would drop the call at %d, which the undo at index %d let take effect; pass --rerun %s instead, and add the indexes of the calls to leave out",
				a.index, earlier.index, a.method)
		}
	}
	if len(paid.RerunIndexes) > 0 {
		return fmt.Errorf("this would drop payments that the undo at index %d let take effect; add %s", earlier.index, paid.Arguments())
	}
	if len(revived) == 0 {
		return nil
	}
	if method := revived[0].method; r.skipSuffices(method, revived) {
		return fmt.Errorf("this would bring back imported rows that the undo at index %d left out; add %s", earlier.index, command.Undo{Skip: []string{method}}.Arguments())
	}
	var missing command.Undo
	for _, a := range revived {
		missing.Indexes = append(missing.Indexes, a.index)
	}
	return argumentsErrorf("this would run calls that the undo at index %d left out; add their indexes: %s", earlier.index, missing.Arguments())
}

// hasFlagFor reports whether --rerun or --skip names a method.
func (r *Replay) hasFlagFor(method string) bool {
	return slices.Contains(r.mistake.name.Rerun, method) || slices.Contains(r.mistake.name.Skip, method)
}

// skipSuffices reports whether adding --skip for a method would leave out some of the revived calls, and no others.
func (r *Replay) skipSuffices(method string, revived []answer) bool {
	count := func(answers []answer) (n int) {
		for _, a := range answers {
			if a.method == method {
				n++
			}
		}
		return n
	}
	undecided := func(f *Finding) bool { return f.Method == method && f.Kind == Ambiguous }
	return !r.hasFlagFor(method) && count(revived) == count(r.answers) && !slices.ContainsFunc(r.Findings, undecided)
}

// noteMethods crosses off the methods of --rerun and --skip that the deployed scripts define.
func (r *Replay) noteMethods() {
	outline := r.actual.Outline()
	r.unknownMethods = slices.DeleteFunc(r.unknownMethods, func(text string) bool {
		prototype, name, _ := strings.Cut(text, ":")
		methods, _ := outline.Methods(prototype)
		kind, defined := methods[name]
		return text == command.Exec.String() || (defined && kind == command.Replicated && outline.Prototype(prototype) == prototype)
	})
}

// checkMethods returns an error for a method of --rerun or --skip that has not existed since the mistake.
func (r *Replay) checkMethods() error {
	if len(r.unknownMethods) == 0 {
		return nil
	}
	text := r.unknownMethods[0]
	object, _, _ := strings.Cut(text, ":")
	if prototype := r.actual.Outline().Prototype(object); prototype != "" && prototype != object {
		return fmt.Errorf("unknown method %q: --rerun and --skip take PROTOTYPE:METHOD, and %s is an instance of %s", text, object, prototype)
	}
	return fmt.Errorf("unknown method %q: --rerun and --skip take a replicated method, as PROTOTYPE:METHOD", text)
}
