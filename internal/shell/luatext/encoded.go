package luatext

import (
	"errors"
	"slices"
	"strings"

	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
)

var errNoLiteral = errors.New(`expected a Lua value, such as "text", 5, true or {a = 1}`)

// ParseValue encodes a Lua constant. It runs no code.
func ParseValue(text string) (encoded []byte, err error) {
	ret := ParseExpression(text)
	if ret == nil {
		return nil, valueError(text)
	}
	encoded, err = encodeLiteral(ret.Exprs[0])
	if errors.Is(err, errNoLiteral) {
		return nil, valueError(text)
	}
	return encoded, err
}

// EncodeArg encodes the result of ParseArg.
func EncodeArg(text string) (encoded []byte, err error) {
	v, err := ParseArg(text)
	if err != nil {
		return nil, err
	}
	return Encoder{}.Value(nil, v, "the value", 0)
}

func encodeLiteral(e ast.Expr) ([]byte, error) {
	v, ok := Literal(e, 0)
	if !ok {
		return nil, errNoLiteral
	}
	if err := checkPrecision(e); err != nil {
		return nil, err
	}
	return Encoder{}.Value(nil, v, "the value", 0)
}

// previewFieldsMax limits Preview.Fields.
const previewFieldsMax = 1000

// A Preview is the report of a dry run, for a page that shows the changes as a table.
type Preview struct {
	Text      string        // the sections that .explain prints, but without the changes if there are any
	Fields    []FieldChange // none has stayed equal
	Remaining int           // the number of changes that Fields lacks
}

// DryRunPreview decodes the response to a dry run.
func DryRunPreview(r command.Result) (Preview, error) {
	x, err := DecodeExplanation(r)
	if err != nil {
		return Preview{}, err
	}
	var fields []FieldChange
	for _, c := range x.Changes {
		fields = append(fields, c.byField.fields...)
	}
	fields = fields[:min(len(fields), previewFieldsMax)]
	if len(fields) > 0 {
		x.sections = slices.DeleteFunc(x.sections, func(s section) bool { return s.label == changesLabel })
	}
	return Preview{Text: strings.Join(x.lines(), "\n"), Fields: fields, Remaining: x.differences() - len(fields)}, nil
}
