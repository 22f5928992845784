package page

import (
	"context"
	"fmt"
	"strings"

	"github.com/syncsh/syncsh/internal/api"
	"github.com/syncsh/syncsh/internal/cli/shell"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/lualib"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/internal/wire"
)

// methodList has the methods of an object that run in the cluster, and the form of one of them.
type methodList struct {
	Doc     string         `json:"doc"` // of the object
	Methods []listedMethod `json:"methods"`
	Form    *form          `json:"form,omitempty"`
}

type listedMethod struct {
	Name    string `json:"name"`
	IsQuery bool   `json:"isQuery"`
}

type form struct {
	listedMethod
	Signature  string  `json:"signature"`
	Doc        string  `json:"doc"`
	Params     []param `json:"params"`
	MayCall    bool    `json:"mayCall"`
	MayPreview bool    `json:"mayPreview"`
}

type param struct {
	Name     string   `json:"name"`
	Type     string   `json:"type"`
	Doc      string   `json:"doc"`
	Optional bool     `json:"optional"`
	Syntax   syntax   `json:"syntax"`
	Choices  []string `json:"choices,omitempty"` // all values of the type, in Lua notation
}

// A syntax says how the text of a form's field becomes arguments.
type syntax string

const (
	syntaxText syntax = "text" // a string, as it is
	syntaxLua  syntax = "lua"  // a Lua constant; nothing is nil
	syntaxList syntax = "list" // any number of them, with commas
)

// A call is a method with the texts of its form.
type call struct {
	Object string     `json:"object"`
	Method string     `json:"method"`
	Args   []argument `json:"args"`
	As     string     `json:"as"` // the user to act for, if any
	DryRun bool       `json:"dryRun"`
}

type argument struct {
	Name   string `json:"name"`
	Text   string `json:"text"`
	Syntax syntax `json:"syntax"`
}

// methods lists an object's methods. It adds the form of the chosen one, unless that is "".
func (c *Console) methods(ctx context.Context, object, chosen string) (methodList, error) {
	d, o, err := c.catalog.object(ctx, c.client, object)
	if err != nil {
		return methodList{}, err
	}
	list := methodList{Doc: tty.Harmless(signature.Text(o.Doc)), Methods: []listedMethod{}}
	for _, m := range o.Methods {
		if m.Kind == command.Local {
			continue
		}
		listed := listedMethod{m.Name, m.Kind != command.Replicated}
		list.Methods = append(list.Methods, listed)
		if m.Name != chosen {
			continue
		}
		list.Form = formOf(signature.Read(d), object, m)
		list.Form.listedMethod = listed
		list.Form.MayPreview = c.mayReadAll() && !listed.IsQuery
		if list.Form.MayCall, err = c.mayUse(ctx, object, m); err != nil {
			return methodList{}, err
		}
	}
	return list, nil
}

func formOf(all *signature.Signatures, object string, m command.Method) *form {
	s := all.Of(object, m)
	f := &form{Signature: tty.Harmless(object + ":" + m.Name + s.String()), Doc: tty.Harmless(s.Doc), Params: []param{}}
	for _, field := range s.Params {
		p := param{Name: field.Name, Type: field.Type.String(), Doc: tty.Harmless(field.Doc), Syntax: syntaxLua}
		p.Optional = field.Optional || all.Types.Resolve(field.Type).Kind == signature.Any
		switch choices := choicesOf(all.Types, field.Type); {
		case field.Name == "...":
			p.Syntax = syntaxList
		case choices != nil:
			p.Choices = choices
		case all.Types.Only(field.Type, signature.String):
			p.Syntax = syntaxText
		}
		f.Params = append(f.Params, p)
	}
	return f
}

// choicesOf returns the values of a boolean or of a union of literals, and nil for any other type.
func choicesOf(types signature.Types, t signature.Type) (choices []string) {
	alternatives := []signature.Type{types.Resolve(t)}
	if alternatives[0].Kind == signature.Union {
		alternatives = alternatives[0].Of
	}
	for _, alternative := range alternatives {
		alternative = types.Resolve(alternative)
		switch text, isString := alternative.Value.(string); {
		case alternative.Kind == signature.Nil:
		case alternative.Kind == signature.Boolean:
			choices = append(choices, "true", "false")
		case alternative.Kind != signature.Literal:
			return nil
		case isString:
			choices = append(choices, lualib.PrintableLiteral(text))
		default:
			choices = append(choices, alternative.Text)
		}
	}
	return choices
}

// call runs or previews a method.
func (c *Console) call(ctx context.Context, q call) (outcome, error) {
	args, err := encodeArguments(q.Args)
	if err != nil {
		return outcome{}, err
	}
	d, err := c.catalog.current(ctx, c.client)
	if err != nil {
		return outcome{}, err
	}
	m, err := api.FindMethod(d, q.Object, q.Method)
	if err != nil {
		return outcome{}, err
	}
	sender := c.client
	if q.As != "" {
		sender = sender.As(q.As)
	}
	if q.DryRun {
		return dryRun(ctx, sender, command.AppendExplain(nil, q.Object, q.Method, args))
	}
	if m.Kind != command.Replicated {
		r, err := sender.Exec(ctx, wire.OpQuery, wire.Linearizable, command.AppendQuery(nil, q.Object, q.Method, args))
		return outcome{Text: resultsText(r.Values)}, err
	}
	r, err := write(ctx, sender, command.AppendCall(nil, 0, 0, q.Object, q.Method, args))
	return outcome{Text: resultsText(r.Values), Index: r.Index}, err
}

// encodeArguments leaves out the empty fields at the end, as a caller leaves out optional arguments.
func encodeArguments(args []argument) ([]byte, error) {
	var values [][]byte
	given := 0
	for _, a := range args {
		more, err := a.values()
		if err != nil {
			return nil, fmt.Errorf("%s: %w", a.Name, err)
		}
		if more == nil {
			values = append(values, codec.AppendNil(nil))
			continue
		}
		values = append(values, more...)
		given = len(values)
	}
	return command.Path(values[:given]).Append(nil), nil
}

// values returns nil for an empty field.
func (a argument) values() ([][]byte, error) {
	switch {
	case a.Syntax == syntaxText:
		return [][]byte{codec.AppendString(nil, a.Text)}, nil
	case a.Syntax == syntaxList:
		return shell.ParseValues(a.Text)
	case strings.TrimSpace(a.Text) == "":
		return nil, nil
	}
	value, err := shell.ParseValue(a.Text)
	return [][]byte{value}, err
}

// resultsText formats an array of results, one on each line.
func resultsText(values []byte) string {
	var lines []string
	for _, value := range elementsOf(values) {
		lines = append(lines, cellOf(value, valueBytesMax).Text)
	}
	return strings.Join(lines, "\n")
}

// elementsOf returns the elements of an array, or nil for any other value, such as an empty table.
func elementsOf(encoded []byte) [][]byte {
	r := codec.NewReader(encoded)
	if len(encoded) == 0 || r.Peek() != codec.KindArray {
		return nil
	}
	return codec.List(&r, (*codec.Reader).Raw)
}
