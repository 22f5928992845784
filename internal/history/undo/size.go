package undo

import (
	"fmt"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/builtin/ledger"
	"github.com/syncsh/syncsh/luafsm/state"
)

// chunkBytesMax leaves room for the headers in the largest command.
const chunkBytesMax = 63 << 20

func errChunkSize(bytes int64) error {
	return fmt.Errorf("the repair has %d MiB, which no log entry can hold; %s", bytes>>20, UseLoad)
}

// A repairSize says what a repair will take, before any of it is built. The encoded size errs on the low
// side, so that it never rules out a repair that an entry can hold.
type repairSize struct {
	paths   int
	encoded int64 // the chunk's steps
	listed  int64 // the plan's list of paths
	decoded int64 // what a machine allocates to run the chunk, apart from the text of strings

	scratch [16]byte
}

// These are approximate sizes in memory.
const (
	sliceBytes = 24
	keyBytes   = 16
	tableBytes = 112 // a header and an empty content
	valueBytes = 16  // an entry's word, and a number or the header of a string

	// A transaction lists its writes, and the tables that it changes or adds. While such a list grows, it
	// exists twice.
	writeBytes = 180
	touchBytes = 350

	// A correction is decoded as a table, becomes a row with an id and a place in a page, and changes the row that it
	// cancels, two balances and two statements. Ending a hold takes no more.
	correctionBytes = 3*(tableBytes+touchBytes) + 8*writeBytes + 24*valueBytes
)

// measure returns the size of the repair. The comparison must be up to date.
func (r *Replay) measure() *repairSize {
	size := new(repairSize)
	size.addPaths(&r.damaged, r.repaired.Objects(), 1)
	return size
}

// addCorrections counts one call of ledger.CorrectMethod.
func (z *repairSize) addCorrections(c ledgerCorrection) {
	for _, d := range c.payments {
		for _, w := range []ledger.Row{d.was, d.is} {
			if w.Exists() {
				z.encoded += int64(w.CorrectionBytesMin())
				z.decoded += correctionBytes
			}
		}
	}
	for key := range c.holds {
		z.encoded += int64(len(key))
		z.decoded += correctionBytes
	}
}

// addPaths counts the steps for the damaged paths below a table, whose keys are at the given depth.
func (z *repairSize) addPaths(damaged *pathSet, repaired *state.Table, depth int) {
	for key, inner := range damaged.below {
		z.addValue(lua.LNumber(depth))
		if depth > 1 { // a step has an object's number, not its name
			z.addValue(key)
		}
		value := repaired.Get(nil, key)
		if table, isTable := state.TableOf(value); isTable && !inner.whole {
			z.addValue(lua.LNil)
			z.decoded += touchBytes
			z.addPaths(inner, table, depth+1)
			continue
		}
		z.addValue(value)
		z.paths++
		z.listed += sliceBytes + int64(depth)*keyBytes
		z.decoded += writeBytes
	}
}

func (z *repairSize) addValue(v lua.LValue) {
	z.decoded += valueBytes
	if text, isText := v.(lua.LString); isText {
		z.encoded += 1 + int64(len(text))
		return
	}
	table, isTable := state.TableOf(v)
	if !isTable {
		z.encoded += int64(len(appendKey(z.scratch[:0], v)))
		return
	}
	z.encoded++
	z.decoded += tableBytes + touchBytes
	hasKeys := !table.EncodesAsArray(nil)
	table.Each(nil, func(key, value lua.LValue) bool {
		if hasKeys {
			z.addValue(key)
			z.decoded -= valueBytes // records share their keys
		}
		z.addValue(value)
		return true
	})
}

// toTry returns the memory that it takes to run a finished chunk on the actual machine: for the command, its
// strings and the rest.
func (z *repairSize) toTry() int64 { return 2*z.encoded + z.decoded }

// toBuild returns the memory that a plan keeps.
func (z *repairSize) toBuild() int64 { return z.listed + z.encoded }

// room returns a capacity that the steps seldom exceed. Growing a large buffer would leave much garbage.
func (z *repairSize) room() int64 { return z.encoded + z.encoded/16 }
