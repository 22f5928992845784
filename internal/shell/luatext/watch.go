package luatext

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/client"
)

// WatchName returns the display name of a watch's path or topic.
func WatchName(o client.WatchOptions) string {
	if o.Topic != "" {
		return "topic " + o.Topic
	}
	if o.Method != "" {
		args, _ := AllFromGo(o.Args) // if they are invalid, the watch fails with a better error
		return fmt.Sprintf("%s:%s(%s)", o.Object, Harmless(o.Method), formatList(args))
	}
	path, err := AllFromGo(o.Path)
	if err != nil { // the node will reject the path with a better error
		return o.Object
	}
	return o.Object + PathText(path)
}

// WatchTexts formats a watch event as lines of text.
func WatchTexts(o client.WatchOptions, e client.WatchEvent) (lines []string, err error) {
	switch e.Kind {
	case client.WatchLagged:
		return []string{fmt.Sprintf("%d lagged: this client is too slow or a change is too large; restarting the watch", e.Index)}, nil
	case client.WatchEmitted:
		values, err := AllFromGo(e.Event.Values)
		return []string{fmt.Sprintf("%d %s emits %s(%s)", e.Index, e.Event.Object, Harmless(e.Event.Topic), formatList(values))}, err
	case client.WatchResult:
		if e.Err != nil {
			return []string{fmt.Sprintf("%d %s fails: %s", e.Index, WatchName(o), Harmless(ErrorText(e.Err, false)))}, nil
		}
		values, err := AllFromGo(e.Values)
		return []string{fmt.Sprintf("%d %s = %s", e.Index, WatchName(o), cmp.Or(formatList(values), "nil"))}, err
	}
	for _, c := range EventChanges(e) {
		path, err := AllFromGo(slices.Concat(o.Path, c.Path))
		if err != nil {
			return nil, err
		}
		v, err := FromGo(c.Value)
		if err != nil {
			return nil, err
		}
		lines = append(lines, fmt.Sprintf("%d %s%s = %s", e.Index, o.Object, PathText(path), Format(v)))
	}
	return lines, nil
}

// EventChanges returns the changes in e. An initial value counts as one change at the root.
func EventChanges(e client.WatchEvent) []client.Change {
	if e.Kind == client.WatchValue {
		return []client.Change{{Value: e.Value}}
	}
	return e.Changes
}
