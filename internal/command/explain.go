package command

import "github.com/syncsh/syncsh/internal/codec"

// AppendExplain appends a query that reports what a call would do, without applying it.
func AppendExplain(b []byte, object, method string, args []byte) []byte {
	return appendQuestion(b, Explain, object, method, args)
}

// AppendExplainAs is like AppendExplain, but explains a call made by the named user.
func AppendExplainAs(b []byte, user, object, method string, args []byte) []byte {
	b = codec.AppendUint(codec.AppendArrayLen(b, queryLengths[ExplainAs]), uint64(ExplainAs))
	return appendArgs(codec.AppendString(codec.AppendString(codec.AppendString(b, user), object), method), args)
}

// AppendKeys appends a query that lists the string keys of a table that start with prefix.
// The keys argument is the table's path, encoded as for AppendGet.
func AppendKeys(b []byte, object string, keys []byte, prefix string) []byte {
	b = codec.AppendArrayLen(b, 4)
	b = codec.AppendUint(b, uint64(Keys))
	b = codec.AppendString(b, object)
	b = appendArgs(b, keys)
	return codec.AppendString(b, prefix)
}

// Explanation is the response to an Explain query. It is encoded as one value:
//
//	[result binary, clock, [steps, limit, bytes, limit], [change...], left out, [event...], [timer...], cancelled, [printed...]]
type Explanation struct {
	Result    []byte // the encoded Result that the call would return
	Clock     int64  // the value of now(), in milliseconds
	Steps     Charge
	Bytes     Charge
	Changes   []Changed
	LeftOut   uint64 // number of changes omitted because there were too many
	Events    []Emitted
	Timers    []TimerSet
	Cancelled uint64 // number of pending timers that the call would cancel
	Prints    []string
}

// A Charge says how much of a budget was used, and what the budget's limit is.
type Charge struct{ Used, Most uint64 }

// Changed describes a state path whose value the call would change.
type Changed struct {
	Path     []byte // msgpack array of keys, the object's name first
	Old, New Seen
}

// Seen holds the value at a path, either before or after the explained call.
type Seen struct {
	Value    []byte // msgpack; nil if there is no value
	TooLarge bool   // the value was omitted because of its size
}

// Emitted describes an event that the call would emit.
type Emitted struct {
	Object, Topic string
	Values        []byte // msgpack array
}

// TimerSet is a replicated timer that the call would set.
type TimerSet struct {
	ID             uint64
	Object, Method string
	Args           []byte // msgpack array
	Due            int64  // log clock, in milliseconds
}

func AppendExplanation(b []byte, e *Explanation) []byte {
	b = codec.AppendArrayLen(b, 9)
	b = codec.AppendBytes(b, e.Result)
	b = codec.AppendInt(b, e.Clock)
	b = codec.AppendUints(codec.AppendArrayLen(b, 4), e.Steps.Used, e.Steps.Most, e.Bytes.Used, e.Bytes.Most)
	b = codec.AppendArrayLen(b, len(e.Changes))
	for _, c := range e.Changes {
		b = append(codec.AppendArrayLen(b, 3), c.Path...)
		b = appendSeen(appendSeen(b, c.Old), c.New)
	}
	b = codec.AppendUint(b, e.LeftOut)
	b = codec.AppendArrayLen(b, len(e.Events))
	for _, v := range e.Events {
		b = codec.AppendString(codec.AppendArrayLen(b, 3), v.Object)
		b = append(codec.AppendString(b, v.Topic), v.Values...)
	}
	b = codec.AppendArrayLen(b, len(e.Timers))
	for _, t := range e.Timers {
		b = codec.AppendUint(codec.AppendArrayLen(b, 5), t.ID)
		b = codec.AppendString(codec.AppendString(b, t.Object), t.Method)
		b = codec.AppendInt(append(b, t.Args...), t.Due)
	}
	return appendStrings(codec.AppendUint(b, e.Cancelled), e.Prints)
}

// appendSeen encodes s as [value], as [] if there is no value, or as false if too large.
func appendSeen(b []byte, s Seen) []byte {
	switch {
	case s.TooLarge:
		return codec.AppendBool(b, false)
	case s.Value == nil:
		return codec.AppendArrayLen(b, 0)
	}
	return append(codec.AppendArrayLen(b, 1), s.Value...)
}

// DecodeExplanation decodes an Explanation, whose byte slices alias d's buffer.
func DecodeExplanation(d *codec.Decoder) (e Explanation, err error) {
	r := d.Reader()
	r.Array(9)
	e.Result, e.Clock = r.Bytes(), r.Int()
	r.Array(4)
	e.Steps, e.Bytes = Charge{r.Uint(), r.Uint()}, Charge{r.Uint(), r.Uint()}
	e.Changes = codec.List(r, func(r *codec.Reader) Changed {
		r.Array(3)
		return Changed{Path: r.Raw(), Old: readSeen(r), New: readSeen(r)}
	})
	e.LeftOut = r.Uint()
	e.Events = codec.List(r, func(r *codec.Reader) Emitted {
		r.Array(3)
		return Emitted{Object: r.String(), Topic: r.String(), Values: r.Raw()}
	})
	e.Timers = codec.List(r, func(r *codec.Reader) TimerSet {
		r.Array(5)
		return TimerSet{ID: r.Uint(), Object: r.String(), Method: r.String(), Args: r.Raw(), Due: r.Int()}
	})
	e.Cancelled = r.Uint()
	e.Prints = codec.List(r, (*codec.Reader).String)
	return e, r.Err()
}

func readSeen(r *codec.Reader) Seen {
	if r.Peek() == codec.KindBool {
		r.Bool()
		return Seen{TooLarge: true}
	}
	switch r.Len() {
	case 0:
		return Seen{}
	case 1:
		return Seen{Value: r.Raw()}
	}
	r.Refuse(codec.ErrType)
	return Seen{}
}
