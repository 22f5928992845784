package command

import (
	"bytes"
	"reflect"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
)

// An undo is recognized by its whole source, so that a replay never leaves out an operator's own code.
func TestUndoIsRecognized(t *testing.T) {
	want := Undo{Indexes: []uint64{7, 9}, Imports: []uint64{9}, Fixes: []Fix{{[]uint64{7, 9}, 12}}, Keep: []string{"outbox"}, Objects: []string{"shop", "acme_2"}}
	args := AppendUndo(codec.AppendArrayLen(nil, 5), want)
	source := UndoSource(want.Objects)
	if got, ok := (&Command{Source: source, Args: args}).Undo(); !ok || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v and %v, expected %+v", got, ok, want)
	}
	if got := want.Arguments(); got != "7 9 --fix 12 --import=9 --keep outbox" {
		t.Errorf("the arguments are %q", got)
	}
	for _, other := range []Command{
		{Source: source + " shop.n = 1", Args: args},
		{Source: strings.Replace(source, "acme_2", "shop:sell()", 1), Args: args},
		{Source: "-- syncsh undo\nshop.n = 1", Args: args},
		{Source: source, Args: codec.AppendArrayLen(nil, 0)},
	} {
		if _, ok := other.Undo(); ok {
			t.Errorf("%q with the arguments %x counts as an undo", other.Source, other.Args)
		}
	}
}

// The log keeps an undo's ranges and answers, and they can be pasted into a shell.
func TestUndoWithRangesAndAnswers(t *testing.T) {
	want := Undo{Selections: []Selection{{3, 9, "o'neil", ""}, {5, 6, "", "bank:fee"}}, Rerun: []string{"bank:book"}, Skip: []string{"dict:pop"}}
	c := Command{Source: UndoSource(nil), Args: AppendUndo(codec.AppendArrayLen(nil, UndoArgs+1), want)}
	if got, ok := c.Undo(); !ok || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v and %v, expected %+v", got, ok, want)
	}
	if got := want.Arguments(); got != `3..9 --by 'o'\''neil' 5..6 --method bank:fee --rerun bank:book --skip dict:pop` {
		t.Errorf("the arguments are %s", got)
	}
}

// An index of --rerun is logged among the methods. Releases 0.11 to 0.16 added a range that selects nothing.
func TestUndoWithRerunIndexes(t *testing.T) {
	want := Undo{Indexes: []uint64{7}, Rerun: []string{"bank:book"}, RerunIndexes: []uint64{8, 11}}
	as016 := Undo{Indexes: []uint64{7}, Rerun: []string{"bank:book", "8", "11"}, Selections: []Selection{{0, 0, "a release after 0.10", ""}}}
	for _, logged := range []Undo{want, as016} {
		c := Command{Source: UndoSource(nil), Args: AppendUndo(codec.AppendArrayLen(nil, UndoArgs), logged)}
		if got, ok := c.Undo(); !ok || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v and %v, expected %+v", got, ok, want)
		}
	}
	if got := want.Arguments(); got != "7 --rerun bank:book --rerun 8 --rerun 11" {
		t.Errorf("the arguments are %s", got)
	}
}

// Releases up to 0.15 must recognize an undo that has amended a ledger, and refuse to replay it. So each ledger is
// logged as a range that none of their ranges contains.
func TestUndoWithAmendedLedgers(t *testing.T) {
	want := Undo{Indexes: []uint64{7}, Selections: []Selection{{8, 9, "job", ""}}, Amend: []string{"eu", "us"}}
	c := Command{Source: UndoSource(nil), Args: AppendUndo(codec.AppendArrayLen(nil, UndoArgs), want)}
	if got, ok := c.Undo(); !ok || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v and %v, expected %+v", got, ok, want)
	}
	if got := want.Arguments(); got != "7 8..9 --by job --amend eu --amend us" {
		t.Errorf("the arguments are %s", got)
	}
	const mark = "a release after 0.15"
	as015 := Undo{Indexes: []uint64{7}, Selections: []Selection{{8, 9, "job", ""}, {0, 0, mark, "eu"}, {0, 0, mark, "us"}}}
	if got, old := AppendUndo(nil, want), AppendUndo(nil, as015); !bytes.Equal(got, old) {
		t.Errorf("it is logged as %x, expected %x", got, old)
	}
}

// Release 0.16 must refuse to replay an undo with several fixes, or with the present meaning of --rerun.
func TestUndoNewerThan016(t *testing.T) {
	want := Undo{Indexes: []uint64{3, 7, 8, 20}, Fixes: []Fix{{[]uint64{7, 8}, 12}, {[]uint64{20}, 25}}, Rerun: []string{"bank:book"}, NewerThan016: true}
	c := Command{Source: UndoSource(nil), Args: AppendUndo(codec.AppendArrayLen(nil, UndoArgs), want)}
	if got, ok := c.Undo(); !ok || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v and %v, expected %+v", got, ok, want)
	}
	if got := want.Arguments(); got != "7 8 --fix 12 20 --fix 25 3 --rerun bank:book" {
		t.Errorf("the arguments are %s", got)
	}
	const mark = "a release after 0.16"
	as016 := Undo{Indexes: want.Indexes, Rerun: want.Rerun, Selections: []Selection{{0, 0, mark, ""}, {0, 0, mark, "7 12"}, {0, 0, mark, "8 12"}, {0, 0, mark, "20 25"}}}
	if got, old := AppendUndo(nil, want), AppendUndo(nil, as016); !bytes.Equal(got, old) {
		t.Errorf("it is logged as %x, expected %x", got, old)
	}
}

// Decoded corrections take memory, so they count as steps against the limit of a repair.
func TestCorrectionsCountAsSteps(t *testing.T) {
	b := AppendUndo(codec.AppendArrayLen(codec.AppendString(nil, CorrectingUndoSource([]string{"eu"})), CorrectingUndoArgs), Undo{Indexes: []uint64{7}})
	b = codec.AppendUints(b, 9, 1)
	b = codec.AppendUints(codec.AppendArrayLen(b, 3), 1, 1, 1)
	b = codec.AppendArrayLen(codec.AppendArrayLen(b, 0), 0)
	b = codec.AppendUint(codec.AppendArrayLen(codec.AppendArrayLen(b, 1), 3), 1)
	b = codec.AppendMapLen(codec.AppendMapLen(codec.AppendArrayLen(b, 2), 0), 0)
	b = codec.AppendBool(codec.AppendString(codec.AppendMapLen(b, 1), "hold"), false)
	if steps, isUndo := UndoSteps(b); !isUndo || steps != 1+2*stepsPerCorrection+1 {
		t.Errorf("a step, two corrections and a hold count as %d steps (an undo: %v)", steps, isUndo)
	}
}
