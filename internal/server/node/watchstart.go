package node

import (
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/server/replica"
	"github.com/syncsh/syncsh/internal/wire"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/raft"
)

const (
	// watchPageBytes is the page size of an initial value. It is small because each slow
	// client holds one page in memory.
	watchPageBytes = 32 << 10
	// An initial value of up to startFreeBytes is exempt from the memory limit, since a
	// socket accepts that much at once.
	startFreeBytes = 4 << 10
	// These limits apply to one response with retained events. They bound the number and
	// size of the events returned, and the number of events scanned.
	replayEventsMax = 1000
	replayBytesMax  = 256 << 10
	replayScanMax   = 10_000
)

var errLoadsBusy = &command.Error{Code: command.CodeOverloaded, Message: "too many watches are loading their initial values"}

func errorResult(e *command.Error) []byte {
	return command.AppendError(nil, 0, e.Code, e.Message, "", nil)
}

// Watch implements replica.Watcher.
func (w *Watch) Watch(m *luafsm.Machine) {
	s, index := w.s, uint64(m.Index())
	s.machine.Store(int64(m.Version()))
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case w.closed:
		return
	case w.spec.Topic != "":
		w.handles = append(w.handles, m.WatchTopic(w.spec.Topic))
	case w.spec.UntilDropped:
		w.handles = append(w.handles, m.WatchDrop(w.spec.Object))
		fallthrough
	default:
		w.handles = append(w.handles, m.WatchPlace(w.spec.Object, w.keys))
		w.withheld = w.spec.HasValue && m.Withheld(w.spec.Object, raft.Index(w.spec.Seen))
	}
	s.add(func() { s.opened(w, index) })
}

// Reply implements replica.Replier. It is called only for errors.
func (w *Watch) Reply(_ uint64, result []byte) { w.started <- slices.Clone(result) }

// Gone reports whether the watch has been closed.
func (w *Watch) Gone() bool {
	w.s.mu.Lock()
	defer w.s.mu.Unlock()
	return w.closed
}

// answer computes the watch's initial result. It runs on a worker of the reader pool.
func (w *Watch) answer(querier *luafsm.Querier, v *luafsm.Version, buf []byte) []byte {
	w.s.mu.Lock()
	withheld := w.withheld
	w.s.mu.Unlock()
	var result []byte
	switch {
	case w.spec.Topic != "":
		result = w.replay(v)
	case w.spec.Seen > 0 && !v.HasSince(w.spec.Object, raft.Index(w.spec.Seen)):
		text := fmt.Sprintf("the object %q was dropped after index %d, or the cluster was restored", w.spec.Object, w.spec.Seen)
		result = errorResult(&command.Error{Code: command.CodeNotFound, Message: text})
	case withheld:
		result = command.AppendOK(nil, uint64(v.Index()), nil)
	case w.spec.Paged:
		result, _ = replica.InitialValue(querier, v, w.pageQuery(nil, nil), w.spec.MustExist, nil)
	default:
		result, _ = replica.Picture(querier, v, w.spec.Object, w.spec.Keys, w.spec.MustExist, nil)
	}
	w.s.mu.Lock()
	defer w.s.mu.Unlock()
	switch {
	case w.closed:
	case !w.hold(len(result), cap(result), w.s.limit()/4):
		result = errorResult(errLoadsBusy)
	case w.spec.Paged && command.PageHasMore(result):
		w.version = w.s.node.pins.pin(v)
	}
	w.started <- result
	return buf
}

// hold accounts for the next part of the initial value, given that part's encoded size and
// memory use. It returns false if the initial values of all watches would then exceed
// limit. The caller holds s.mu.
func (w *Watch) hold(size, memory, limit int) bool {
	others := w.s.loadBytes - w.held
	if size > startFreeBytes && others > 0 && others+memory > limit {
		w.s.node.watching.Shed()
		return false
	}
	w.s.node.watching.Add(int64(memory - w.held))
	w.s.loadBytes, w.held, w.loaded = others+memory, memory, w.loaded+size
	return true
}

// unload releases the initial value's resources. The caller holds s.mu.
func (w *Watch) unload() {
	w.hold(0, 0, 0)
	if w.version != nil {
		w.version.close()
		w.version = nil
	}
}

// Start waits until the watch has a position in the log. For a topic, the result holds a
// wire.Replay. For a path, it holds the initial value or, with Paged, its first page,
// unless wire.ValueOmitted.
func (w *Watch) Start(ctx context.Context) (command.Result, error) {
	return decodeResult(w.result(ctx))
}

func (w *Watch) result(ctx context.Context) []byte {
	select {
	case result := <-w.started:
		return result
	case <-ctx.Done():
		return errorResult(&command.Error{Code: command.CodeNoLeader, Message: "the watch did not start in time"})
	case <-w.s.node.ctx.Done():
		return errorResult(errStopping)
	}
}

// decodeResult decodes a result that is known to be well formed, and returns its error.
func decodeResult(result []byte) (command.Result, error) {
	d := codec.NewDecoder(result)
	res, _ := command.DecodeResult(&d)
	return res, res.Err()
}

// A Page is part of an initial value. If the page's last entry has no value, that entry is
// a table whose pages come next. More is false on the last page of a table.
type Page struct {
	command.TablePage
	Values []byte       // the encoded TablePage
	Path   command.Path // the table's path, relative to the watched path
	First  bool         // this is the table's first page
	// Keys yields all keys of the table. It is set only on the first page of a table that
	// has several, and is valid only during encoding.
	Keys iter.Seq[[]byte]
}

// Load encodes and writes the pages of the initial value, beginning with the page that
// Start returned. Only a few watches encode at a time, so that loading can't starve the
// node. If the watch falls too far behind while loading, the error is a wire.WatchEnd.
func (w *Watch) Load(ctx context.Context, first []byte, encode func(Page) ([]byte, error), write func([]byte) error) error {
	var load func(p Page) error
	load = func(p Page) error {
		for after := []byte(nil); ; p = (Page{Path: p.Path}) {
			text, err := w.encodePage(ctx, &p, after, encode)
			if err == nil {
				err = write(text)
			}
			if err != nil || !p.More {
				return err
			}
			last := p.Entries[len(p.Entries)-1]
			if after = last.Key; last.Value == nil {
				if err := load(Page{Path: p.Path.With(after), First: true}); err != nil {
					return err
				}
			}
		}
	}
	return load(Page{Values: first, First: true})
}

// encodePage encodes p. If p is empty, it first reads the entries after the given key.
func (w *Watch) encodePage(ctx context.Context, p *Page, after []byte, encode func(Page) ([]byte, error)) (text []byte, err error) {
	s := w.s
	select {
	case s.turns <- struct{}{}:
		defer func() { <-s.turns }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	s.mu.Lock()
	pinned, end := w.version, w.end
	s.mu.Unlock()
	if pinned != nil {
		v := pinned.use()
		if v != nil {
			defer v.Release()
		}
		if v == nil || end.Reason == wire.EndLagged {
			return nil, wire.WatchEnd{Reason: wire.EndLagged, Index: end.Index}
		}
		if p.Keys = v.TableKeys(w.spec.Object, w.path(p.Path)); p.Values == nil {
			res, err := decodeResult(luafsm.NewQuerier().Query(v, w.pageQuery(p.Path, after), make([]byte, 0, watchPageBytes+startFreeBytes)))
			if p.Values = res.Values; err != nil {
				return nil, err
			}
		}
	}
	if p.TablePage, err = command.DecodePage(p.Values); err == nil {
		text, err = encode(*p)
	}
	size := len(p.Values)
	p.Keys, p.Entries = nil, slices.Clone(p.Entries[max(len(p.Entries)-1, 0):]) // Load needs only the last entry
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil && !w.hold(size, size+cap(text), s.limit()/2) {
		err = errLoadsBusy
	}
	return text, err
}

func (w *Watch) path(below command.Path) command.Path {
	r := codec.NewReader(w.spec.Keys)
	return append(codec.List(&r, (*codec.Reader).Raw), below...)
}

func (w *Watch) pageQuery(below command.Path, after []byte) []byte {
	return command.AppendPageQuery(nil, command.PageQuery{Object: w.spec.Object, Path: w.path(below), Key: after, Entries: command.AllEntries, Bytes: watchPageBytes})
}

// replay returns a topic watch's initial result, which holds the retained events.
func (w *Watch) replay(v *luafsm.Version) []byte {
	index := uint64(v.Index())
	var events []luafsm.Event
	complete, unit, newest := true, "index", index
	switch w.spec.Start {
	case wire.WatchAfterIndex:
		events, complete = v.EventsFrom(raft.Index(w.spec.After)+1, replayScanMax)
	case wire.WatchAfterNumber:
		unit, newest = "event", v.LastEvent()
		events, complete = v.EventsAfter(w.spec.After, replayScanMax)
	}
	if w.mode == wire.Linearizable && w.spec.After > newest { // the cursor is from another cluster, or from before a restore
		text := fmt.Sprintf("there is no %s %d yet, the newest is %d", unit, w.spec.After, newest)
		return command.AppendError(nil, index, command.CodeBadArgument, text, "", nil)
	}
	if before, after, skipped := v.Skipped(raft.Index(w.spec.After)); skipped && w.spec.Start == wire.WatchAfterIndex {
		text := fmt.Sprintf("index %d was lost in a restore: the cluster was restored to index %d, and new entries have indexes above %d", w.spec.After, before, after)
		return command.AppendError(nil, index, command.CodeNotFound, text, "", nil)
	}
	if !complete {
		return expired(v, unit, w.spec.After)
	}
	r := wire.Replay{Live: len(events) < replayScanMax}
	bytes := 0
	for _, e := range events {
		if len(r.Events) == replayEventsMax || bytes > replayBytesMax {
			r.Live = false
			break
		}
		r.Last = e.Seq
		if (w.spec.Topic == luafsm.TopicAll || w.spec.Topic == e.Topic) && w.mayRead(e.Object) {
			r.Events = append(r.Events, wireEvent(e))
			bytes += len(e.Values)
		}
	}
	if r.Live {
		r.Last = v.LastEvent()
		if w.spec.Start == wire.WatchAfterNumber { // a lagging node may not have reached the client's position
			r.Last = max(r.Last, w.spec.After)
		}
	}
	return command.AppendOK(nil, index, wire.AppendReplay(nil, r))
}

// expired returns the error for a start position that precedes the retained events. The
// unit argument is "index" or "event". The message gives the oldest valid position in that
// unit, and the error value gives it in both units.
func expired(v *luafsm.Version, unit string, cursor uint64) []byte {
	index, number := uint64(v.EventsLost()), v.LastEvent()
	if kept, _ := v.EventsAfter(0, 1); len(kept) > 0 {
		number = kept[0].Seq - 1
	}
	oldest := index
	if unit == "event" {
		oldest = number
	}
	value := codec.AppendUint(codec.AppendString(codec.AppendMapLen(nil, 2), "index"), index)
	value = codec.AppendUint(codec.AppendString(value, "number"), number)
	text := fmt.Sprintf("events after %s %d are no longer kept; the oldest valid cursor is %[1]s %[3]d", unit, cursor, oldest)
	return command.AppendError(nil, uint64(v.Index()), command.CodeNotFound, text, "", value)
}

func wireEvent(e luafsm.Event) wire.Event {
	return wire.Event{Index: uint64(e.Index), Seq: e.Seq, Object: e.Object, Topic: e.Topic, Values: e.Values}
}
