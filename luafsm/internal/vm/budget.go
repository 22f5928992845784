package vm

import (
	"fmt"
	"math"
	"time"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luacode"
	"github.com/syncsh/syncsh/luafsm/internal/charge"
	"github.com/syncsh/syncsh/luafsm/internal/quirk"
	"github.com/syncsh/syncsh/luafsm/state"
	lua "github.com/yuin/gopher-lua"
)

// A Mode determines what the running code may do.
type Mode uint8

const (
	ModeLoad       Mode = iota + 1 // a script's chunk: definitions only
	ModeReplicated                 // replicated methods, init and migrate
	ModeQuery                      // reads one version
)

// Charges is the amount of budget that calls have used.
type Charges struct {
	Steps uint64 // instructions, plus library work in the same unit
	Bytes uint64 // memory for strings and tables
}

// Fold adds the steps and bytes used since the last fold to x.Spent.
func (x *Thread) Fold() {
	if x.Spent != nil {
		x.Spent.Steps += uint64(x.given.stepsLeft - x.stepsLeft)
		x.Spent.Bytes += uint64(x.given.bytesLeft - x.bytesLeft)
	}
	x.given.stepsLeft, x.given.bytesLeft = x.stepsLeft, x.bytesLeft
}

// Portion runs body with its step budget capped at the argument most. If body exceeds the
// cap, remedy is added to the error message.
func (x *Thread) Portion(most int, remedy string, body func() error) error {
	spare := max(x.stepsLeft+x.reserve-most, 0)
	if spare > 0 {
		defer func(outer string) { x.Remedy = outer }(x.Remedy)
		x.Remedy = remedy
	}
	x.withhold(spare)
	err := body()
	if x.stepsLeft >= 0 {
		x.withhold(-x.withheld)
	}
	return err
}

// OutsidePortion suspends the current portion, if any, while body runs. The steps that body
// uses count against the whole budget, but not against that portion.
func (x *Thread) OutsidePortion(remedy string, body func() error) error {
	left, outer := x.stepsLeft+x.reserve, x.Remedy
	x.withhold(-x.withheld)
	x.Remedy = remedy
	if err := body(); err != nil {
		return err
	}
	x.withhold(max(x.stepsLeft+x.reserve-left, 0))
	if x.withheld > 0 {
		x.Remedy = outer
	}
	return nil
}

// withhold sets n steps aside without charging them, or returns them if n is negative.
func (x *Thread) withhold(n int) {
	x.withheld += n
	if x.Yield != nil { // the later slices go first, and get back all the steps
		later := min(n, x.reserve)
		x.reserve -= later
		n -= later
	}
	x.stepsLeft -= n
	x.given.stepsLeft -= n
}

var closed = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

// Done implements context.Context. Once the budget is spent it always returns a closed
// channel, so that a script cannot catch the error with pcall and continue.
func (x *Thread) Done() <-chan struct{} {
	if x.stepsLeft--; x.stepsLeft >= 0 || x.refill(0) {
		return nil
	}
	if x.fatal == nil {
		x.fatal = ErrInstructions
	}
	return closed
}

// sliceSteps is the work that a long query does between yields: a few milliseconds' worth.
const sliceSteps = 100_000

// refill draws steps from x.reserve and reports whether n steps are now available.
func (x *Thread) refill(n int) bool {
	if x.fatal != nil || x.reserve < n-x.stepsLeft {
		return false
	}
	if err := x.Yield(); err != nil {
		x.interrupt(err)
		return false
	}
	granted := min(max(n-x.stepsLeft, sliceSteps), x.reserve)
	x.reserve -= granted
	x.stepsLeft += granted
	x.given.stepsLeft += granted
	return true
}

// interrupt aborts a query with an error from Yield or Lend.
func (x *Thread) interrupt(err error) { x.Kill(Interruption(err)) }

// SliceBytes is a query's initial memory allowance, and the minimum that it borrows.
const SliceBytes = 256 << 10

// borrow draws bytes from x.credit and reports whether n bytes are now available.
func (x *Thread) borrow(n int) bool {
	if x.credit < n-x.bytesLeft {
		return false
	}
	granted := min(max(n-x.bytesLeft, SliceBytes), x.credit)
	if err := x.Lend(granted); err != nil {
		x.interrupt(err)
		return false
	}
	x.credit -= granted
	x.bytesLeft += granted
	x.given.bytesLeft += granted
	return true
}

func (x *Thread) Err() error {
	if x.fatal != nil {
		return x.fatal
	}
	return nil
}

func (x *Thread) Deadline() (time.Time, bool) { return time.Time{}, false }

func (x *Thread) Value(any) any { return nil }

// Kill aborts the call with an error that pcall cannot catch.
func (x *Thread) Kill(f *Failure) *Failure {
	if x.fatal == nil {
		x.fatal = f
	}
	x.stepsLeft = -1
	return x.fatal
}

// Steps implements lualib.Meter.
func (x *Thread) Steps(n int) error {
	if n > x.stepsLeft && !x.refill(n) {
		return x.Kill(ErrInstructions)
	}
	x.stepsLeft -= n
	return nil
}

// Bytes implements lualib.Meter.
func (x *Thread) Bytes(n int) error {
	if n > x.Bounds.StringBytes {
		return x.Kill(ErrStringBytes)
	}
	if err := x.Memory(n); err != nil {
		return err
	}
	return x.Steps(n / charge.BytesPerStep)
}

// Memory charges for n bytes. Unlike Bytes, it is not only for strings.
func (x *Thread) Memory(n int) error {
	if n > x.bytesLeft && !x.borrow(n) {
		return x.Kill(ErrCallBytes)
	}
	x.bytesLeft -= n
	if x.HoldsValues {
		return x.Objects.HoldValues()
	}
	return nil
}

// stateBytesPerWork is the number of stored bytes that count as one unit of
// state.Store.Work. Storing a long string takes time, because it is hashed.
const stateBytesPerWork = charge.BytesPerStep / 4

// long charges for comparing or looking up a string of n bytes.
func (x *Thread) long(n int) {
	if n >= charge.CompareBytes {
		x.Must(x.Steps(n / charge.CompareBytes))
	}
}

// Key charges for looking up k, if it is a long string.
func (x *Thread) Key(k lua.LValue) {
	if s, ok := k.(lua.LString); ok {
		x.long(len(s))
	}
}

// Settle charges for the store's counters (entries created and moved), and resets them. It follows every write.
func (x *Thread) Settle() error {
	if x.Store.TablesWritten() > x.writtenMax {
		return x.Kill(errWrittenTables(x.Bounds.WrittenMax))
	}
	if x.Store.Overdrawn() != nil {
		return x.CheckWrites()
	}
	slots := x.Store.Slots
	work := x.Store.Work
	moves := x.Store.Moves
	bytes := x.Store.Bytes
	if slots|work|moves|bytes == 0 {
		return nil
	}
	x.Store.Slots = 0
	x.Store.Work = 0
	x.Store.Moves = 0
	x.Store.Bytes = 0
	if bytes > 0 {
		work += bytes / stateBytesPerWork
		if !x.Bounds.Has(quirk.DeletesTakeMemory) {
			bytes -= min(x.Store.Overwritten, bytes)
		}
		x.Store.Overwritten = 0
		if err := x.Memory(int(min(bytes, 1<<40))); err != nil {
			return err
		}
	}
	if slots > 0 {
		if err := x.Memory(int(slots) * charge.SlotBytes); err != nil {
			return err
		}
	}
	if !x.Bounds.Has(quirk.ChargedHoles) {
		moves = 0
	}
	if work|moves > 0 {
		return x.Steps(int(work/4 + charge.MoveSteps*moves))
	}
	return nil
}

// Moving aborts the assignment t[k] = v if the budget cannot cover the entries that would
// join or leave t's sequence. Those entries are charged only under quirk.ChargedHoles.
func (x *Thread) Moving(t *state.Table, k, v lua.LValue) {
	if !x.Bounds.Has(quirk.ChargedHoles) {
		return
	}
	if n := t.Moves(k, v, x.stepsLeft/charge.MoveSteps+1); n > x.stepsLeft/charge.MoveSteps {
		x.Must(x.Kill(ErrInstructions))
	}
}

func (x *Thread) NewTable(array, hash int) *state.Table {
	x.ChargeTable()
	return x.Store.NewTable(array, hash)
}

func (x *Thread) ChargeTable() {
	x.Must(x.Memory(charge.TableBytes))
	x.Must(x.Steps(charge.TableSteps))
}

func (x *Thread) Must(err error) {
	if err != nil {
		x.Raise(err)
	}
}

// StartBudget begins a call with so many steps, and with the memory that Bounds allows.
func (x *Thread) StartBudget(m Mode, steps int) {
	x.Fold()
	x.Mode = m
	x.stepsLeft = steps
	x.bytesLeft = x.Bounds.CallBytes
	x.given.stepsLeft, x.given.bytesLeft = x.stepsLeft, x.bytesLeft
	x.fatal = nil
	x.depth = 0
	x.Trace = ""
	x.withheld = 0
	x.reserve = 0
	x.credit = 0
	if x.Lend != nil && x.bytesLeft > SliceBytes {
		x.credit = x.bytesLeft - SliceBytes
		x.bytesLeft = SliceBytes
		x.given.bytesLeft = SliceBytes
	}
	x.HoldsValues = false
	x.Scripted = false
	x.Blanked = false
	x.writtenMax = x.Store.TablesWritten() + x.Bounds.WrittenMax
	x.forgetCalls()
	x.Store.Slots = 0
	x.Store.Work = 0
	x.Store.Moves = 0
	x.Store.Bytes = 0
	x.Store.Overwritten = 0
	luacode.Forget(x.L)
}

// Extend gives a query further steps, which it draws in slices after calls of Yield.
func (x *Thread) Extend(steps int) { x.reserve = steps }

// TakeInSlices makes a dry run call Yield as a long query does, without changing its budget.
func (x *Thread) TakeInSlices() {
	x.reserve = max(x.stepsLeft-sliceSteps, 0)
	x.stepsLeft -= x.reserve
	x.given.stepsLeft -= x.reserve
}

// BorrowInSlices makes a call that began without Lend borrow its further memory, without changing its budget.
func (x *Thread) BorrowInSlices() {
	x.credit = max(x.bytesLeft-SliceBytes, 0)
	x.bytesLeft -= x.credit
	x.given.bytesLeft -= x.credit
}

// Confine lowers the budget of a query that has not begun to so many steps, and to one slice of memory.
func (x *Thread) Confine(steps int) {
	x.reserve = 0
	x.credit = 0
	x.stepsLeft = min(x.stepsLeft, steps)
	x.bytesLeft = min(x.bytesLeft, SliceBytes)
	x.given.stepsLeft = x.stepsLeft
	x.given.bytesLeft = x.bytesLeft
}

// LiftMemoryLimits lets the call that has just begun allocate and write without a limit.
func (x *Thread) LiftMemoryLimits() {
	x.bytesLeft = math.MaxInt
	x.given.bytesLeft = math.MaxInt
	x.writtenMax = math.MaxInt
}

// BorrowUpTo makes a dry run borrow memory until it has been lent so many bytes in all.
func (x *Thread) BorrowUpTo(total int) {
	if lent := x.Bounds.CallBytes - x.credit; total > lent {
		x.borrow(x.bytesLeft + min(total-lent, x.credit))
	}
}

// StepsLeft returns the steps that remain in the current portion or slice. It is negative once the call is aborted.
func (x *Thread) StepsLeft() int { return x.stepsLeft }

// StepsAside returns the steps that StepsLeft omits: those outside the current portion, and those of later slices.
func (x *Thread) StepsAside() (withheld, reserve int) { return x.withheld, x.reserve }

// Allocated returns the bytes that the call has been charged.
func (x *Thread) Allocated() int { return x.Bounds.CallBytes - x.credit - x.bytesLeft }

// Unfolded returns the steps and bytes that have been used since the last Fold.
func (x *Thread) Unfolded() (steps, bytes int) {
	return x.given.stepsLeft - x.stepsLeft, x.given.bytesLeft - x.bytesLeft
}

// Fatal returns the failure that has aborted the call, or nil.
func (x *Thread) Fatal() *Failure { return x.fatal }

// CheckWrites aborts a call that has exceeded its write limit.
func (x *Thread) CheckWrites() error {
	if err := x.Store.Overdrawn(); err != nil {
		return x.Kill(err.(*Failure))
	}
	return nil
}

func errWrittenTables(most int) *Failure {
	return Fail(command.CodeBudget, fmt.Sprintf("write limit of a call reached: the voters have the memory to change %d tables in one call; "+
		"give them at least 512 MiB, or work in pages with table.range, or migrate in steps with the option stepwise", most))
}
