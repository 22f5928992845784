package client

import (
	"fmt"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

// presizeMax limits the capacity that is allocated for entries that have not arrived yet.
const presizeMax = 1 << 20

// readPages decodes a paginated value into the same types as DecodeValues. It starts with
// the given page and calls next for each further page.
func readPages(page []byte, next func() ([]byte, error), depth int) (any, error) {
	var table any
	for {
		p, err := command.DecodePage(page)
		if err != nil {
			return nil, unreadable(err)
		}
		if p.Scalar != nil {
			return decodeValue(p.Scalar, depth)
		}
		size := min(p.Size, presizeMax)
		if table == nil {
			switch {
			case p.Array:
				table = make([]any, 0, size)
			case p.Keyed:
				table = map[any]any{}
			case len(p.Entries) > 0 && !isString(p.Entries[0].Key): // string keys sort last, so if the first key is a string, all keys are
				table = make(map[any]any, size)
			default:
				table = make(map[string]any, size)
			}
		}
		for _, e := range p.Entries {
			var v any
			if e.Value != nil || depth > codec.DepthMax {
				v, err = decodeValue(e.Value, depth+1)
			} else if page, err = next(); err == nil {
				v, err = readPages(page, next, depth+1)
			}
			if err == nil {
				table, err = addEntry(table, e.Key, v)
			}
			if err != nil {
				return nil, err
			}
		}
		if !p.More {
			return table, nil
		}
		if page, err = next(); err != nil {
			return nil, err
		}
	}
}

func addEntry(table any, key []byte, v any) (any, error) {
	r := codec.NewReader(key)
	switch t := table.(type) {
	case []any:
		return append(t, v), nil
	case map[string]any:
		t[r.String()] = v
	case map[any]any:
		if kind := r.Peek(); kind < codec.KindBool || kind > codec.KindString {
			return nil, unreadable(fmt.Errorf("invalid key type %v", kind))
		}
		t[readValue(&r, 0)] = v
	}
	return table, r.Err()
}

func isString(encoded []byte) bool {
	r := codec.NewReader(encoded)
	return r.Peek() == codec.KindString
}

func decodeValue(encoded []byte, depth int) (any, error) {
	r := codec.NewReader(encoded)
	v := readValue(&r, depth)
	if r.Err() == nil {
		return v, nil
	}
	return nil, unreadable(r.Err())
}
