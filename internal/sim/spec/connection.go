package spec

import (
	"errors"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/sim/lab"
	"github.com/syncsh/syncsh/luafsm"
)

// Connection adapts a lab.Client to shell.Cluster, with support for watches.
type Connection struct{ *lab.Client }

// Tell implements shell.WorldWatcher.
func (c Connection) Tell(o client.WatchOptions, onEvent func(client.WatchEvent, error)) (stop func(), err error) {
	to := lab.WatchOptions{Object: o.Object, Method: o.Method, Topic: o.Topic, Signals: o.Signals, Resume: o.Resume, From: o.From}
	path, err := client.EncodeArgs(o.Path...)
	if err == nil {
		to.Path = path
		to.Keys, err = luafsm.DecodePath(path)
	}
	if err == nil && o.Method != "" {
		to.Query, err = client.EncodeQuery(o.Object, o.Method, o.Args...)
	}
	if err != nil {
		return nil, &command.Error{Code: command.CodeBadArgument, Message: err.Error()}
	}
	w := c.Watch(to, func(t lab.Update) {
		if t.Began {
			o.OnStart(t.Index, 0)
		}
		noPayload := t.InitialValue == nil && t.Changes == nil && t.Event == nil && t.Result == nil
		if t.Err == nil && noPayload {
			return
		}
		e, err := watchEvent(t)
		onEvent(e, err)
	})
	return w.Stop, nil
}

// watchEvent converts an Update to the event that package client would deliver.
func watchEvent(t lab.Update) (e client.WatchEvent, err error) {
	e.Index = t.Index
	switch {
	case t.Err != nil:
		return e, t.Err
	case t.InitialValue != nil:
		e.Kind = client.WatchValue
		e.Value, err = one(t.InitialValue)
	case t.Result != nil:
		e.Kind = client.WatchResult
		if !errors.As(t.Result.Err(), &e.Err) {
			e.Values, err = client.DecodeValues(t.Result.Values)
		}
	case t.Event != nil:
		e.Kind = client.WatchEmitted
		e.Event = client.Event{Seq: t.Event.Seq, Object: t.Event.Object, Topic: t.Event.Topic}
		e.Event.Values, err = client.DecodeValues(t.Event.Values)
	default:
		e.Kind = client.WatchChanged
		for i := range t.Changes {
			change, err := change(&t.Changes[i])
			if err != nil {
				return e, err
			}
			e.Changes = append(e.Changes, change)
		}
	}
	return e, err
}

// one decodes an array and returns its first element.
func one(array []byte) (any, error) {
	values, err := client.DecodeValues(array)
	if err != nil || len(values) == 0 {
		return nil, err
	}
	return values[0], nil
}

func change(c *luafsm.Change) (out client.Change, err error) {
	if out.Path, err = client.DecodeValues(c.Path); err != nil {
		return out, err
	}
	if out.Removed = c.Value == nil; out.Removed {
		return out, nil
	}
	out.Value, err = one(append(codec.AppendArrayLen(nil, 1), c.Value...))
	return out, err
}
