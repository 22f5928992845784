package command

import (
	"errors"
	"strings"

	"github.com/syncsh/syncsh/internal/codec"
)

// Result is the response to a command or a query.
//
// It is encoded as [index, code, payload], both on the wire and in the state machine. For
// CodeOK the payload is the array of return values, otherwise [message, traceback, value].
// An optional fourth value holds the Times.
type Result struct {
	Index  uint64 // log index of the command or, for a query, of the state that it read
	Code   Code
	Values []byte // for CodeOK: msgpack array of the return values
	// For any other code:
	Message   string
	Traceback string // script names and lines; empty when there is none
	Value     []byte // the value passed to error(), in msgpack; nil if it was just the message

	Times *Times // latency breakdown, if it was requested and measured
}

// AppendOK appends a successful result. values is an encoded msgpack array or nil.
func AppendOK(b []byte, index uint64, values []byte) []byte {
	return appendArgs(AppendOKHead(b, index), values)
}

// AppendOKHead appends the header of a successful result. The caller appends the values.
func AppendOKHead(b []byte, index uint64) []byte {
	return codec.AppendUints(codec.AppendArrayLen(b, 3), index, uint64(CodeOK))
}

func AppendError(b []byte, index uint64, code Code, message, traceback string, value []byte) []byte {
	b = codec.AppendUints(codec.AppendArrayLen(b, 3), index, uint64(code))
	b = codec.AppendArrayLen(b, 3)
	b = codec.AppendString(b, message)
	b = codec.AppendString(b, traceback)
	if value == nil {
		return codec.AppendNil(b)
	}
	return append(b, value...)
}

// deferredMessage identifies the result of AppendDeferred, and so must never change.
const deferredMessage = "the call is still queued behind earlier ones; retry it to keep its place"

// AppendDeferred appends the result of an attempt that had no effect, and whose place in the
// leader's queue is kept for a retry. Its code is CodeTimeout, because after that code a client
// of any release retries with the same sequence number.
func AppendDeferred(b []byte) []byte { return AppendError(b, 0, CodeTimeout, deferredMessage, "", nil) }

// Deferred reports whether r is the result of AppendDeferred.
func Deferred(r *Result) bool { return r.Code == CodeTimeout && r.Message == deferredMessage }

// DecodeResult decodes a result. Its byte slices alias d's buffer.
func DecodeResult(d *codec.Decoder) (Result, error) {
	r := d.Reader()
	res := ReadResult(r)
	return res, r.Err()
}

// ReadResult is like DecodeResult but reads from a Reader.
func ReadResult(r *codec.Reader) (res Result) {
	n := readResultLen(r)
	res.Index, res.Code = r.Uint(), Code(r.UintIn("code", 0, 255))
	if res.Code == CodeOK {
		res.Values = r.RawArray()
	} else {
		r.Array(3)
		res.Message = r.String()
		res.Traceback = r.String()
		res.Value = r.RawOrNil()
	}
	if n == resultTimed {
		res.Times = readTimes(r)
	}
	return res
}

// Error is a failed Result as a Go error.
type Error struct {
	Code      Code
	Message   string
	Traceback string
	Value     []byte // the value passed to error(), in msgpack; nil if it was just the message
	Index     uint64
	Cause     error // the context's error, if the client interrupted the call

	inDoubt  bool // see InDoubt
	building bool // see IsBuilding
}

// InDoubt returns a copy of e for which IsInDoubt is true. The client uses it for the timeout of
// a write, which has the same code as that of a read.
func InDoubt(e *Error) *Error {
	marked := *e
	marked.inDoubt = true
	return &marked
}

// IsInDoubt reports whether err is that of a write that may still take effect.
func IsInDoubt(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.inDoubt
}

func (e *Error) Unwrap() error { return e.Cause }

func (e *Error) Error() string { return e.Code.String() + ": " + e.Message }

// Err returns nil if the code is CodeOK, and an *Error otherwise.
func (r Result) Err() error {
	if r.Code == CodeOK {
		return nil
	}
	e := &Error{Code: r.Code, Message: r.Message, Traceback: r.Traceback, Value: r.Value, Index: r.Index}
	e.building = r.Code == CodeOverloaded && strings.HasPrefix(r.Message, Building)
	return e
}

// Result returns e's code and message as an encoded result.
func (e *Error) Result() []byte { return AppendError(nil, 0, e.Code, e.Message, "", nil) }

// ResultCode returns the code of an encoded result, which must be well formed.
func ResultCode(result []byte) Code {
	d := codec.NewDecoder(result)
	if _, err := d.ArrayLen(); err != nil { // the length varies: timed results have an extra element
		return CodeOK
	}
	d.Uint() // skip the index; after an error the next read fails too
	code, _ := d.Uint()
	return Code(code)
}

// ParseResult decodes a result that is known to be well formed, and returns its error.
func ParseResult(result []byte) (Result, error) {
	d := codec.NewDecoder(result)
	res, _ := DecodeResult(&d)
	return res, res.Err()
}
