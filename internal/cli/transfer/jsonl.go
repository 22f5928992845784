package transfer

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/jsonvalue"
	"github.com/syncsh/syncsh/internal/lua/signature"
)

// Field names in the lines that Export writes. They start with $, as jsonvalue's special
// keys do, so that an ordinary row with "key" and "value" columns is not mistaken for an
// exported entry.
const (
	keyField   = "$key"
	valueField = "$value"
)

func jsonRows(file io.Reader, o *Options) Rows {
	lines, line := bufio.NewScanner(file), 0
	lines.Buffer(make([]byte, sampleBytes), rowBytesMax)
	return func() (Row, error) {
		for lines.Scan() {
			text := bytes.TrimSpace(bytes.TrimPrefix(lines.Bytes(), []byte(bom))) // concatenated files can have a byte order mark on any line
			if line++; len(text) == 0 || line < o.From {
				continue
			}
			args, err := jsonArgs(line, text, o)
			if err != nil {
				return Row{}, &RowError{line, err}
			}
			return Row{line, args}, nil
		}
		switch err := lines.Err(); {
		case err == nil:
			return Row{}, io.EOF
		case errors.Is(err, bufio.ErrTooLong):
			return Row{}, &RowError{line + 1, errRowSize}
		default:
			return Row{}, &RowError{line + 1, err}
		}
	}
}

const bom = "\ufeff"

func jsonArgs(line int, text []byte, o *Options) ([]byte, error) {
	switch {
	case text[0] == '[':
		return nil, errors.New("found an array, but JSON Lines has one object per line; jq -c '.[]' converts a JSON array")
	case string(text) == "{":
		return nil, errors.New("found a multi-line object, but JSON Lines has one object per line; jq -c . converts it")
	case text[0] != '{':
		return nil, errors.New("not a JSON object; JSON Lines has one object per line")
	}
	row, err := jsonvalue.Parse(text)
	if err != nil {
		return nil, fmt.Errorf("invalid JSON: %w", err)
	}
	o.checkRepeatedKey(line, text)
	fields, _ := row.(map[string]any)
	key, hasKey := fields[keyField]
	value, hasValue := fields[valueField]
	exported := hasKey && hasValue && len(fields) == 2
	if exported {
		row = value
		fields, _ = value.(map[string]any)
	}
	switch column := fields[o.Key]; {
	case o.Key == "" && (!exported || o.NoKey):
		return typedArgs(o, row)
	case o.Key == "" && len(o.Params) == 1 && o.Params[0].Name != "...":
		isPosition := key == float64(line) && row != true // a set has its members as keys
		if !isPosition && !o.keyIsAField(key, fields) {
			o.warnOnce(diag.RowAltered, "%s has only one parameter, so the exported keys are not imported; --no-key confirms that", o.Method)
		}
		return typedArgs(o, row)
	case exported && (o.Key == "" || o.Key == keyField || o.Key == keyColumn):
	case column == nil:
		return nil, fmt.Errorf("the row has no field %q (required by --key)", o.Key)
	default:
		if exported && !o.keyIsAField(key, fields) {
			o.warnOnce(diag.RowAltered, "--key %s replaces the exported keys, which are not imported; omit --key to keep them", o.Key)
		}
		key = column
	}
	return typedArgs(o, key, row)
}

// keyIsAField reports whether one and the same field has equalled the exported key in all the rows
// that it was asked about, so that the keys can be recovered.
func (o *Options) keyIsAField(key any, fields map[string]any) bool {
	switch key.(type) {
	case string, float64:
	default:
		return false
	}
	if o.keyFields == nil {
		o.keyFields = slices.AppendSeq([]string{}, maps.Keys(fields))
	}
	o.keyFields = slices.DeleteFunc(o.keyFields, func(name string) bool { return fields[name] != key })
	return len(o.keyFields) > 0
}

// typedArgs encodes args after converting them, and any fields of a table argument, to
// their declared types.
func typedArgs(o *Options, args ...any) (encoded []byte, err error) {
	for i, param := range o.Params[:min(len(args), len(o.Params))] {
		if args[i], err = convert(args[i], param, o); err != nil {
			return nil, err
		}
		row, isObject := args[i].(map[string]any)
		if !isObject {
			continue
		}
		for _, f := range o.Declared.Resolve(param.Type).Fields {
			if row[f.Name], err = convert(row[f.Name], f, o); err != nil {
				return nil, err
			} else if row[f.Name] == nil {
				delete(row, f.Name)
			}
		}
	}
	return client.EncodeArgs(args...)
}

// convert converts a JSON value to the type of f. A string is parsed like a CSV cell, an
// integer may become a string, and 1 or 0 a boolean; other mismatches are errors.
func convert(v any, f signature.Field, o *Options) (any, error) {
	declared := o.Declared
	c := column{name: f.Name, typ: typeOf(f.Type, declared, 0), required: !f.Optional, decimal: cmp.Or(o.Decimal, "."), inJSON: true}
	if c.typ == typeString && !declared.Only(f.Type, signature.String) {
		return v, nil // any type is accepted
	}
	fits := c.typ == typeJSON && declared.Resolve(f.Type).Kind == signature.Union
	switch v := v.(type) {
	case nil:
		if c.required {
			return nil, fmt.Errorf("%q is missing, but the method requires a value", c.name)
		}
		return nil, nil
	case string:
		if c.omits(v) {
			return nil, nil
		}
		cell, err := c.appendCell(codec.AppendArrayLen(nil, 1), v)
		if err != nil || c.typ == typeString {
			return v, err
		}
		values, err := client.DecodeValues(cell)
		if err != nil {
			return nil, err
		}
		return values[0], nil
	case float64:
		whole := v == math.Trunc(v) && math.Abs(v) <= 1<<53
		if c.typ == typeString && whole && math.Abs(v) < 1<<53 { // 2^53 may be the result of rounding
			return strconv.FormatInt(int64(v), 10), nil
		}
		if c.typ == typeBoolean && (v == 0 || v == 1) { // as SQLite and MySQL store them
			return v == 1, nil
		}
		fits = fits || c.typ == typeNumber || c.typ == typeInteger && whole
	case bool:
		fits = fits || c.typ == typeBoolean
	case []byte:
		fits = c.typ == typeString
	default:
		fits = c.typ == typeJSON
	}
	if !fits {
		return nil, fmt.Errorf("%q has the wrong type: the method expects %s", c.name, f.Type)
	}
	return v, nil
}
