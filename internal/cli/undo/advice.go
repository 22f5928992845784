package undo

import (
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/server/undo"
)

// A wording says what the calls of a finding did or would have done, and what the operator can do.
type wording struct {
	what, advice string
	// keep is added to the advice unless an undone call has changed the object. Keeping that object would
	// leave a part of the mistake in effect, such as the job of a payment whose record is gone.
	keep string
	// rerun and skip say what those flags would mean, if they are a way out.
	rerun, skip string
}

var wordings = map[undo.Kind]wording{
	undo.Fails: {
		what:   "would have failed",
		advice: "undo those too, if they should not have succeeded",
	},
	undo.ActsOtherwise: {
		what:   "would have changed other paths, and returned something else",
		advice: "undo those too; if their results are ids, --keep the field that counts them",
		rerun:  "or run them again, although ids and positions may change, so that a client or a later call that names one gets another item",
	},
	undo.Ambiguous: {
		what:   "repeated an undone call and changed nothing, but would now take effect",
		advice: "the log can't tell a corrected run from duplicates",
		rerun:  "if they belong to a corrected run, let them take effect",
		skip:   "if they are duplicates of the mistake, leave them without effect",
	},
	undo.EmptyPop: {
		what:   "found nothing, but would now remove a value",
		advice: "the log can't tell deletions from claims",
		rerun:  "if they were deletions, let them remove the values, which no caller receives",
		skip:   "if their callers wanted the values, leave those in place",
	},
	undo.NeedsTimer: {
		what:   "would have set a timer that does not exist",
		advice: "only a method can set a new timer: undo those too, and then make them again",
		keep:   "or --keep OBJECT, which then lacks the timer",
	},
	undo.MissingTimer: {
		what:   "cancelled this timer, which is overdue, waiting or failed, or set it with other arguments",
		advice: "if it has other arguments, repeat the undo once it has fired; otherwise repair OBJECT with its methods",
		keep:   "--keep OBJECT undoes the rest",
	},
	undo.ChunkOnDamage: {
		what:   "changed a damaged value",
		advice: "undo it too; unless it was a repair by hand, run it again afterwards",
	},
	undo.BuiltIn: {
		what:   "left this built-in object different",
		advice: "clients hold its jobs, tokens or keys, so only its own methods can repair it",
		keep:   "--keep OBJECT undoes the rest",
	},

	undo.OtherPaths: {
		what:   "would have changed other paths",
		advice: "the replay's changes replace theirs; --keep a field that counts ids, or a list that only grows",
	},
	undo.OtherValue: {
		what:   "would have stored something else",
		advice: "the value is rewritten; --keep it if clients rely on it, as on an invoice",
	},
	undo.OtherResult: {
		what:   "would have returned something else",
		advice: "their callers are not told; if the results are ids, --keep their counter",
	},
	undo.OtherEvents: {
		what:   "would have emitted other events",
		advice: "no event is sent again, so subscribers must reload",
	},
	undo.NoTimer: {
		what:   "would not have set a timer",
		advice: "it is cancelled, or its changes are undone",
		keep:   "--keep OBJECT to let it stand",
	},
	undo.Repeats: {
		what:   "would repeat the mistake",
		advice: "if those were duplicates of it, undo them too",
	},
	undo.Declined: {
		what:   "changed nothing, but would have returned something else",
		advice: "they stay without effect",
	},
	undo.Failed: {
		what:   "failed because of the mistake",
		advice: "they are not repeated",
	},
	undo.Stays: {
		what:   "of the mistake changed this kept object",
		advice: "those changes stay in effect, unless you reverse them with its methods",
	},
}

func (u *run) advice(f *undo.Finding) string {
	w := wordings[f.Kind]
	advice := w.advice
	if f.Example.Timer != nil && (f.Kind == undo.Fails || f.Kind == undo.NeedsTimer) {
		advice = "a timer can't be undone by itself: undo the call that set it too"
	}
	switch footprint := u.replay.Footprint(f.Object); {
	case footprint == nil && w.keep != "":
		advice += "; " + w.keep
	case footprint != nil && footprint.Reversal != "" && (f.Kind == undo.BuiltIn || f.Kind == undo.Stays):
		advice += " (" + footprint.Reversal + ")"
		if f.Kind == undo.BuiltIn {
			advice += "; 'syncsh undo --help' says how to undo the rest afterwards"
		}
	}
	return strings.ReplaceAll(advice, "OBJECT", f.Object)
}

// A Choice is a command that lifts a block.
type Choice struct {
	Meaning string `json:"meaning"`
	Command string `json:"command"`
}

func (u *run) choices(f *undo.Finding) (choices []Choice) {
	w := wordings[f.Kind]
	add := func(meaning, flag string) {
		words := slices.Concat([]string{"syncsh undo", u.mistake.Name().Arguments()}, u.OtherFlags, []string{flag, f.Method})
		choices = append(choices, Choice{meaning, strings.Join(words, " ")})
	}
	if w.rerun != "" && !u.wouldAnswerTwice(f) {
		add(w.rerun, "--rerun")
	}
	if w.skip != "" {
		add(w.skip, "--skip")
	}
	return choices
}

// wouldAnswerTwice reports whether --rerun for calls that act otherwise would also decide on ambiguous
// calls of the same method. The operator must decide on those first.
func (u *run) wouldAnswerTwice(f *undo.Finding) bool {
	return f.Kind == undo.ActsOtherwise && slices.ContainsFunc(u.replay.Findings, func(other *undo.Finding) bool {
		return other.Method == f.Method && wordings[other.Kind].skip != ""
	})
}
