package command

import (
	"errors"
	"strings"

	"github.com/syncsh/syncsh/internal/codec"
)

// A Schema describes the class that an object's state must match.
type Schema struct {
	Object string // that declares it: the prototype, for an instance
	Script string // that has this declaration. The class is in that script, or in one of its modules.
	Class  string
	// Suspended is set if a Suspend command has switched off the checks, so the state may not match.
	Suspended bool
}

// AppendListSchemas appends a query whose result has one value for the object's schema, or none. For an empty name,
// it has one for each prototype with a schema that the user may see.
func AppendListSchemas(b []byte, object string) []byte {
	b = codec.AppendUint(codec.AppendArrayLen(b, queryLengths[ListSchemas]), uint64(ListSchemas))
	return codec.AppendString(b, object)
}

// AppendSchemas appends the values of a ListSchemas result: [object, script, class, suspended] for each schema.
func AppendSchemas(b []byte, list []Schema) []byte {
	b = codec.AppendArrayLen(b, len(list))
	for _, s := range list {
		b = codec.AppendArrayLen(b, 4)
		b = codec.AppendString(b, s.Object)
		b = codec.AppendString(b, s.Script)
		b = codec.AppendString(b, s.Class)
		b = codec.AppendBool(b, s.Suspended)
	}
	return b
}

// DecodeSchemas is the inverse of AppendSchemas.
func DecodeSchemas(values []byte) ([]Schema, error) {
	r := codec.NewReader(values)
	list := codec.List(&r, func(r *codec.Reader) Schema {
		r.Array(4)
		return Schema{Object: r.String(), Script: r.String(), Class: r.String(), Suspended: r.Bool()}
	})
	return list, r.End()
}

// AppendSuspend appends a Suspend command. Its arguments are those of AppendReplace.
func AppendSuspend(b []byte, read, scripts []Script) []byte {
	return appendSuspend(b, Head{Kind: Suspend}, read, scripts)
}

func appendSuspend(b []byte, h Head, read, scripts []Script) []byte {
	return AppendHashes(appendScripts(appendHead(b, lengths[Suspend], h), scripts), read)
}

// AppendDeployLike appends an unconditional deploy, which suspends schemas if the command with the given head does.
func AppendDeployLike(b []byte, h Head, scripts []Script) []byte {
	if h.Kind == Suspend {
		return appendSuspend(b, Head{Kind: Suspend, Session: h.Session, Serial: h.Serial}, nil, scripts)
	}
	return AppendDeploy(b, h.Session, h.Serial, scripts)
}

// These begin the message of a deploy or a load that its scan has refused. The last line of that message is advice.
const (
	Mismatches  = "the data doesn't match its schema in "
	ScanTooLong = "checking the data against its schema exceeds the instruction limit"
)

// MismatchAdvice is that last line for a deploy, unless it resumes a halted migration.
const MismatchAdvice = "convert these values in migrate, repair them with 'syncsh exec', or loosen the class; 'syncsh deploy --dry-run --json' lists them"

// ScanRefusal returns err if it is the refusal of a scan, and otherwise nil.
func ScanRefusal(err error) *Error {
	e, ok := errors.AsType[*Error](err)
	if ok && (strings.HasPrefix(e.Message, Mismatches) || strings.HasPrefix(e.Message, ScanTooLong)) {
		return e
	}
	return nil
}

// AppendMismatches appends the value of a dry run's ScanRefusal: a line for each mismatch, up to a limit.
func AppendMismatches(b []byte, lines []string) []byte { return appendStrings(b, lines) }

// ListedMismatches returns the lines of AppendMismatches, or nil if err has none.
func ListedMismatches(err error) []string {
	e := ScanRefusal(err)
	if e == nil {
		return nil
	}
	r := codec.NewReader(e.Value)
	lines := codec.List(&r, (*codec.Reader).String)
	if r.End() != nil {
		return nil
	}
	return lines
}
