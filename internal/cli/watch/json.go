package watch

import (
	"encoding/json"
	"slices"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/jsonvalue"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

// A jsonLine is the JSON form of a watch event, or of one of its changes.
type jsonLine struct {
	Kind   string            `json:"kind"` // picture, change, removed, event, lagged, result, failed
	Index  uint64            `json:"index"`
	Number uint64            `json:"number,omitzero"` // sequence number of an emitted event
	Object string            `json:"object,omitzero"`
	Topic  string            `json:"topic,omitzero"`
	Method string            `json:"method,omitzero"` // of a live query
	Path   []json.RawMessage `json:"path,omitzero"`
	Value  json.RawMessage   `json:"value,omitzero"` // null if the path has no value
	Values []json.RawMessage `json:"values,omitzero"`
	Form   string            `json:"form,omitzero"` // see client.Change
	More   bool              `json:"more,omitzero"` // more changes from the same call follow

	// For the kind "failed": the error that a live query raised. Value is what it passed to error().
	Code    string `json:"code,omitzero"`
	Message string `json:"message,omitzero"`
}

// jsonLines converts a watch event to its JSON lines.
func jsonLines(o client.WatchOptions, e client.WatchEvent) (lines []jsonLine, err error) {
	line := jsonLine{Kind: e.Kind.String(), Index: e.Index}
	switch e.Kind {
	case client.WatchLagged:
		return []jsonLine{line}, nil
	case client.WatchEmitted:
		line.Number = e.Event.Seq
		line.Object = e.Event.Object
		line.Topic = e.Event.Topic
		line.Values, err = jsonList(e.Event.Values)
		return []jsonLine{line}, err
	case client.WatchResult:
		line.Object, line.Method = o.Object, o.Method
		err = line.setResult(e)
		return []jsonLine{line}, err
	}
	line.Object = o.Object
	for i, c := range luatext.EventChanges(e) {
		l := line
		l.Form = c.Form.String()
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

// setResult fills in a live query's values or error.
func (l *jsonLine) setResult(e client.WatchEvent) (err error) {
	if e.Err == nil {
		values, err := jsonList(e.Values)
		l.Values = append([]json.RawMessage{}, values...) // an empty list, unlike nil, is not omitted
		return err
	}
	l.Kind = "failed"
	l.Code = e.Err.Code.String()
	l.Message = e.Err.Message
	if e.Err.Value != nil {
		l.Value, err = jsonvalue.Append(nil, e.Err.Value)
	}
	return err
}

// jsonList encodes each of the Go client's values as JSON.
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
