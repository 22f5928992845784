package api

import (
	"encoding/json"
	"slices"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/jsonvalue"
)

// WatchLine is an event as JSON, one for each change.
type WatchLine struct {
	Kind   string            `json:"kind"` // picture, change, removed, event, lagged
	Index  uint64            `json:"index"`
	Number uint64            `json:"number,omitzero"` // of an event
	Object string            `json:"object,omitzero"`
	Topic  string            `json:"topic,omitzero"`
	Path   []json.RawMessage `json:"path,omitzero"`
	Value  json.RawMessage   `json:"value,omitzero"` // null: nothing is there
	Values []json.RawMessage `json:"values,omitzero"`
	More   bool              `json:"more,omitzero"` // further changes of the same call follow
}

// WatchLines returns the lines of an event.
func WatchLines(o client.WatchOptions, e client.WatchEvent) (lines []WatchLine, err error) {
	line := WatchLine{Kind: e.Kind.String(), Index: e.Index}
	switch e.Kind {
	case client.WatchLagged:
		return []WatchLine{line}, nil
	case client.WatchEmitted:
		line.Number, line.Object, line.Topic = e.Event.Seq, e.Event.Object, e.Event.Topic
		line.Values, err = jsonList(e.Event.Values)
		return []WatchLine{line}, err
	}
	line.Object = o.Object
	for i, c := range EventChanges(e) {
		l := line
		l.More = i < len(e.Changes)-1
		if l.Path, err = jsonList(slices.Concat(o.Path, c.Path)); err != nil {
			return nil, err
		}
		if c.Removed {
			l.Kind = "removed"
		} else if value, err := jsonList([]any{c.Value}); err != nil {
			return nil, err
		} else {
			l.Value = value[0]
		}
		lines = append(lines, l)
	}
	return lines, nil
}

// EventChanges are the changes of an event. A picture is one change, of the whole.
func EventChanges(e client.WatchEvent) []client.Change {
	if e.Kind == client.WatchValue {
		return []client.Change{{Value: e.Value}}
	}
	return e.Changes
}

// jsonList are values of the Go client, each as JSON.
func jsonList(values []any) ([]json.RawMessage, error) {
	b, err := client.EncodeArgs(values...)
	if err != nil {
		return nil, err
	}
	r := codec.NewReader(b)
	return codec.List(&r, func(r *codec.Reader) json.RawMessage {
		text, err := jsonvalue.Append(nil, r.Raw())
		r.Refuse(err)
		return text
	}), r.Err()
}
