package importexport

// This file finds the rows inside a JSON object, as in the response of an API. A field of a nested object is named
// with periods, as in result.records.

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/lua/signature"
)

// wrapperDepthMax is how many objects may surround the rows that checkWrapper finds.
const wrapperDepthMax = 4

// A wrapper is the position of a jsonFile in the objects around the rows.
type wrapper struct {
	wanted []string // for each open object, the rest of Options.Rows
	found  bool     // the outermost one has had the rows
}

// passWrapper reads the next token or field outside the rows.
func (f *jsonFile) passWrapper() error {
	w := &f.wrapper
	token, err := f.decoder.Token()
	switch {
	case err != nil:
		return w.unlessAtEnd(err)
	case f.inArray:
		f.inArray = false
		return nil
	case len(w.wanted) == 0 && token == json.Delim('{'):
		*w = wrapper{wanted: []string{f.options.Rows}}
		return nil
	case len(w.wanted) == 0, token == json.Delim('}') && len(w.wanted) == 1 && !w.found:
		return f.noRowsError()
	case token == json.Delim('}'):
		w.wanted = w.wanted[:len(w.wanted)-1]
		return nil
	}
	name, _ := token.(string)
	wanted := w.wanted[len(w.wanted)-1]
	rest, leadsThere := strings.CutPrefix(wanted, name+".")
	if name != wanted && !leadsThere {
		return w.unlessAtEnd(f.decoder.Decode(new(json.RawMessage)))
	}
	switch token, err := f.decoder.Token(); {
	case err != nil:
		return w.unlessAtEnd(err)
	case name == wanted && token == json.Delim('['):
		f.inArray = true
		w.found = true
	case leadsThere && token == json.Delim('{'):
		w.wanted = append(w.wanted, rest)
	default:
		return f.noRowsError()
	}
	return nil
}

// unlessAtEnd returns an error of the decoder, but io.EOF only if no object is open.
func (w *wrapper) unlessAtEnd(err error) error {
	if errors.Is(err, io.EOF) && len(w.wanted) > 0 {
		return io.ErrUnexpectedEOF
	}
	return err
}

func (f *jsonFile) noRowsError() error {
	return fmt.Errorf("expected an object with an array in the field %q, for --rows", f.options.Rows)
}

// checkWrapper refuses an input that is one object with a list of objects, since either may be meant as the rows.
// Otherwise it returns the whole input.
func (o *Options) checkWrapper(file io.Reader) (io.Reader, error) {
	var read bytes.Buffer
	decoder := json.NewDecoder(io.TeeReader(io.LimitReader(file, rowBytesMax), &read))
	var object map[string]json.RawMessage
	err := decoder.Decode(&object)
	if err != nil && read.Len() == rowBytesMax {
		return nil, fmt.Errorf("nothing was imported, because the first object is larger than %d MiB; if the rows are in one of its fields, name that with --rows", rowBytesMax>>20)
	}
	maps.DeleteFunc(object, func(name string, _ json.RawMessage) bool { return o.expectsField(name) })
	lists := listsIn(object, 1)
	if err != nil || lists == nil || decoder.More() { // reading the row reports the error
		return io.MultiReader(&read, file), nil
	}
	var a advice
	const reason = "the input is one object, whose rows may be in %.40q; if it is a single row, pass --format json; otherwise "
	if len(lists) > 1 {
		a.explain(reason+"name their field with --rows", lists[:min(len(lists), examplesMax)])
		return nil, a.refusal(nil)
	}
	a.explain(reason+"check that field", lists[0])
	a.addFlag("--rows", lists[0])
	trial := o.trial()
	trial.Rows = lists[0]
	trial.adviseJSON(read.Bytes(), JSON, &a)
	return nil, a.refusal(nil)
}

// expectsField reports whether an export, an annotation or a flag shows that a row has the named field.
func (o *Options) expectsField(name string) bool {
	declared := signature.Shape{Type: o.rowParam().Type, Types: o.Declared}.Fields()
	isNamed := func(f signature.Field) bool { return f.Name == name }
	return name == valueField || o.Types[name] != "" || slices.Contains(o.Omit, name) || slices.ContainsFunc(declared, isNamed)
}

// listsIn returns the names of the lists of objects in an object, which is at the given depth.
func listsIn(object map[string]json.RawMessage, depth int) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(object)) {
		var inner map[string]json.RawMessage
		switch value := object[name]; {
		case value[0] == '[' && bytes.TrimSpace(value[1:])[0] == '{':
			names = append(names, name)
		case value[0] == '{' && depth < wrapperDepthMax && json.Unmarshal(value, &inner) == nil:
			for _, rest := range listsIn(inner, depth+1) {
				names = append(names, name+"."+rest)
			}
		}
	}
	return names
}
