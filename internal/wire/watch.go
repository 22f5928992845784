package wire

import (
	"fmt"
	"math"

	"github.com/syncsh/syncsh/internal/codec"
)

// Where the events of a watched topic begin.
const (
	WatchNow         = 0 // with the next one
	WatchAfterIndex  = 1 // with the first of a later log index
	WatchAfterNumber = 2 // with the first of a higher number
)

// Kinds of what an OpWatch names.
const (
	watchPlace = 1
	watchTopic = 2
)

// Why a node ends a watch. The client asks again, of another node after
// EndNoLeader.
const (
	EndLagged   = 1 // the client took its frames too slowly, or a change was too large
	EndReplaced = 2 // a snapshot has replaced the state
	EndNoLeader = 3 // the node hears no leader, is behind it, or out of service
	EndDropped  = 4 // the object of a watch with UntilDropped was dropped
	endMax      = EndDropped
)

// WatchOptionsSince is the first protocol version with the options of a Watch, and with
// the frames that they request.
const WatchOptionsSince = 6

// Flags of a Watch.
const (
	watchPaged = 1 << iota
	watchUntilDropped
)

// Watch is the payload of an OpWatch: a place of the state or a topic.
type Watch struct {
	Object    string
	Keys      []byte // array of the keys below the object's state; nil: none
	MustExist bool   // an object that is not there is an error, not nil

	Topic string // not empty: Object, Keys and MustExist have no meaning
	Start uint64
	After uint64 // of WatchAfterIndex and WatchAfterNumber

	WatchOptions
}

// WatchOptions are what protocol version 6 adds to a Watch.
type WatchOptions struct {
	Paged        bool   // the initial value comes in pages: the first in the reply, the others in frames
	UntilDropped bool   // dropping the object ends the watch
	HeartbeatMs  uint64 // interval of Progress frames; 0: none
	// Sync, unless 0, starts no watch. It requests a Progress frame for the watches of the
	// connection as soon as they have passed this index.
	Sync uint64
}

// AppendWatch appends the payload of an OpWatch: [1, object, [key...], must exist] or
// [2, topic, start, after], followed by flags, heartbeat and sync if it has options.
func AppendWatch(b []byte, w Watch) []byte {
	n := 7
	if w.WatchOptions == (WatchOptions{}) {
		n = 4
	}
	if b = codec.AppendArrayLen(b, n); w.Topic != "" {
		b = codec.AppendString(codec.AppendUint(b, watchTopic), w.Topic)
		b = codec.AppendUints(b, w.Start, w.After)
	} else {
		b = codec.AppendString(codec.AppendUint(b, watchPlace), w.Object)
		if w.Keys == nil {
			b = codec.AppendArrayLen(b, 0)
		}
		b = codec.AppendBool(append(b, w.Keys...), w.MustExist)
	}
	if n == 4 {
		return b
	}
	flags := uint64(0)
	if w.Paged {
		flags |= watchPaged
	}
	if w.UntilDropped {
		flags |= watchUntilDropped
	}
	return codec.AppendUints(b, flags, w.HeartbeatMs, w.Sync)
}

// DecodeWatch reads what AppendWatch wrote. Keys aliases the payload, and is only checked
// to be an array.
func DecodeWatch(payload []byte) (w Watch, err error) {
	r := codec.NewReader(payload)
	n := 4
	if ahead := r; ahead.Len() > n {
		n = 7
	}
	r.Array(n)
	switch kind := r.UintIn("watch kind", watchPlace, watchTopic); kind {
	case watchPlace:
		w.Object, w.Keys, w.MustExist = r.StringMax(NameBytesMax), r.RawArray(), r.Bool()
	case watchTopic:
		w.Topic, w.Start, w.After = r.StringMax(NameBytesMax), r.UintIn("watch start", WatchNow, WatchAfterNumber), r.Uint()
		if w.Topic == "" {
			r.Refuse(fmt.Errorf("watch with an empty topic: %w", codec.ErrRange))
		}
	}
	if n == 7 {
		flags := r.UintIn("watch flags", 0, watchPaged|watchUntilDropped)
		w.WatchOptions = WatchOptions{flags&watchPaged != 0, flags&watchUntilDropped != 0, r.UintIn("heartbeat", 0, math.MaxUint32), r.Uint()}
	}
	return w, r.End()
}

// AppendPage appends a frame with a further page of an initial value: the values of a
// Page query's result. The pages of a nested table precede the next one of its parent.
func AppendPage(b []byte, request uint64, page []byte) []byte {
	return append(codec.AppendUint(appendFrameHead(b, 3, FramePage), request), page...)
}

// DecodePage reads what AppendPage wrote; the page aliases the frame.
func DecodePage(frame []byte) (request uint64, page []byte, err error) {
	r := codec.NewReader(frame)
	openFrame(&r, 3, FramePage)
	request, page = r.Uint(), r.RawArray()
	return request, page, r.End()
}

// Progress reports how far a watch has come.
type Progress struct {
	Request    uint64
	Index, Seq uint64 // everything up to this log index and event number has been sent
	// ElapsedMs after the node received the request, a quorum confirmed that nothing later
	// was committed.
	ElapsedMs uint64
}

// AppendProgress appends a Progress frame.
func AppendProgress(b []byte, p Progress) []byte {
	return codec.AppendUints(appendFrameHead(b, 5, FrameProgress), p.Request, p.Index, p.Seq, p.ElapsedMs)
}

// DecodeProgress reads what AppendProgress wrote.
func DecodeProgress(frame []byte) (Progress, error) {
	r := codec.NewReader(frame)
	openFrame(&r, 5, FrameProgress)
	p := Progress{r.Uint(), r.Uint(), r.Uint(), r.Uint()}
	return p, r.End()
}

// Change is one place that a call has changed: where, below the watched place, and
// the value that is there now, nil if none is. Both are msgpack.
type Change struct {
	Path, Value []byte
}

// AppendChanges appends what one call has changed: [[[key...], value]...].
func AppendChanges(b []byte, changes []Change) []byte {
	b = codec.AppendArrayLen(b, len(changes))
	for _, c := range changes {
		b = append(codec.AppendArrayLen(b, 2), c.Path...)
		if c.Value == nil {
			b = codec.AppendNil(b)
		}
		b = append(b, c.Value...)
	}
	return b
}

// AppendChange appends a frame with what AppendChanges wrote. Many watches share
// those bytes.
func AppendChange(b []byte, request, index uint64, changes []byte) []byte {
	b = appendFrameHead(b, 4, FrameChange)
	b = codec.AppendUint(codec.AppendUint(b, request), index)
	return append(b, changes...)
}

// DecodeChange reads what AppendChange wrote; the changes alias the frame.
func DecodeChange(frame []byte) (request, index uint64, changes []Change, err error) {
	r := codec.NewReader(frame)
	openFrame(&r, 4, FrameChange)
	request, index = r.Uint(), r.Uint()
	changes = codec.List(&r, func(r *codec.Reader) Change {
		r.Array(2)
		return Change{Path: r.RawArray(), Value: r.RawOrNil()}
	})
	return request, index, changes, r.End()
}

// Event was emitted by a call.
type Event struct {
	Index, Seq    uint64
	Object, Topic string
	Values        []byte // msgpack array
}

// AppendEvent appends an event: [index, number, object, topic, [value...]].
func AppendEvent(b []byte, e Event) []byte {
	b = codec.AppendUint(codec.AppendArrayLen(b, 5), e.Index)
	b = codec.AppendUint(b, e.Seq)
	b = codec.AppendString(b, e.Object)
	b = codec.AppendString(b, e.Topic)
	return append(b, e.Values...)
}

func readEvent(r *codec.Reader) Event {
	r.Array(5)
	return Event{
		Index: r.Uint(), Seq: r.Uint(), Object: r.StringMax(NameBytesMax), Topic: r.StringMax(NameBytesMax), Values: r.RawArray(),
	}
}

// AppendEventFrame appends a frame with what AppendEvent wrote.
func AppendEventFrame(b []byte, request uint64, event []byte) []byte {
	return append(codec.AppendUint(appendFrameHead(b, 3, FrameEvent), request), event...)
}

// DecodeEventFrame reads what AppendEventFrame wrote; the values alias the frame.
func DecodeEventFrame(frame []byte) (request uint64, e Event, err error) {
	r := codec.NewReader(frame)
	openFrame(&r, 3, FrameEvent)
	request, e = r.Uint(), readEvent(&r)
	return request, e, r.End()
}

// Replay is the answer to the watch of a topic: the kept events that it begins
// with. When Live is false there are more: the client asks again, behind Last.
type Replay struct {
	Live   bool
	Last   uint64 // number of the last event that the answer accounts for
	Events []Event
}

// AppendReplay appends the values of the answer: [live, last, [event...]].
func AppendReplay(b []byte, r Replay) []byte {
	b = codec.AppendBool(codec.AppendArrayLen(b, 3), r.Live)
	b = codec.AppendArrayLen(codec.AppendUint(b, r.Last), len(r.Events))
	for _, e := range r.Events {
		b = AppendEvent(b, e)
	}
	return b
}

// DecodeReplay reads what AppendReplay wrote; the events alias the values.
func DecodeReplay(values []byte) (Replay, error) {
	r := codec.NewReader(values)
	r.Array(3)
	replay := Replay{Live: r.Bool(), Last: r.Uint(), Events: codec.List(&r, readEvent)}
	return replay, r.End()
}

// WatchEnd is the last frame of a watch.
type WatchEnd struct {
	Request uint64
	Index   uint64 // lagged: of the first change left out; replaced: of the snapshot
	Reason  uint64
}

// Error implements error.
func (e WatchEnd) Error() string {
	return [...]string{"", "the watch fell behind", "the node installed a snapshot", "the node has no leader", "the object was dropped"}[e.Reason]
}

// AppendWatchEnd appends the last frame of a watch.
func AppendWatchEnd(b []byte, e WatchEnd) []byte {
	return codec.AppendUints(appendFrameHead(b, 4, FrameWatchEnd), e.Request, e.Index, e.Reason)
}

// DecodeWatchEnd reads what AppendWatchEnd wrote.
func DecodeWatchEnd(frame []byte) (WatchEnd, error) {
	r := codec.NewReader(frame)
	openFrame(&r, 4, FrameWatchEnd)
	e := WatchEnd{Request: r.Uint(), Index: r.Uint(), Reason: r.UintIn("watch end reason", EndLagged, endMax)}
	return e, r.End()
}

// AppendAlive appends the frame that tells the client of a watch that nothing has
// happened.
func AppendAlive(b []byte) []byte { return appendFrameHead(b, 1, FrameAlive) }

// DecodeAlive reads what AppendAlive wrote.
func DecodeAlive(frame []byte) error {
	r := codec.NewReader(frame)
	openFrame(&r, 1, FrameAlive)
	return r.End()
}
