package page

import (
	"context"
	"fmt"
	"math"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/catalog"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/lualib"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

// A location is a path in an object's state, as the page and its URL have it.
type location struct {
	Object string   `json:"object"`
	Path   []string `json:"path"` // see keyText
}

func (l location) keys() (path command.Path, err error) {
	for _, text := range l.Path {
		key, err := parseKey(text)
		if err != nil {
			return nil, err
		}
		path = append(path, key)
	}
	return path, nil
}

// explainPath replaces the error of reading a location if its path leads through a value that is not a table.
func (c *Console) explainPath(ctx context.Context, l location, err error) error {
	if client.CodeOf(err) != client.CodeBadArgument {
		return err
	}
	path, _ := l.keys() // they were valid, or no node would have responded
	for n := 1; n < len(path); n++ {
		head, readErr := c.tableReader(l.Object, path[:n]).query(ctx, command.PageQuery{})
		name, _ := luaPath(l.Object, path[:n])
		switch {
		case readErr != nil:
			return err
		case head.Scalar == nil:
		case isNil(head.Scalar):
			return catalog.NotFound("%s does not exist", name)
		default:
			return catalog.NotFound("%s is not a table", name)
		}
	}
	return err
}

// keyText writes any key so that parseKey restores it. That is Lua notation, but a string loses its
// quotes unless it could then be mistaken for another key.
func keyText(encoded []byte) string {
	r := codec.NewReader(encoded)
	if kindOf(encoded) == kindString {
		quoted := lualib.PrintableLiteral(r.String())
		if bare := quoted[1 : len(quoted)-1]; isBare(bare) && !strings.ContainsAny(bare, `\ `) {
			return bare
		}
	}
	return literalOf(encoded)
}

func isBare(text string) bool {
	first, _ := utf8.DecodeRuneInString(text)
	return (unicode.IsLetter(first) || first == '_') && text != "true" && text != "false"
}

func parseKey(text string) ([]byte, error) {
	if isBare(text) {
		return codec.AppendString(nil, text), nil
	}
	key, err := luatext.ParseValue(text)
	if err != nil || kindOf(key) == kindTable || isNil(key) {
		return nil, fmt.Errorf("invalid key %.100q", text)
	}
	return key, nil
}

// literalOf writes a key as a Lua constant. All Lua that the console builds gets users' text from here,
// or as an argument.
func literalOf(key []byte) string {
	r := codec.NewReader(key)
	switch kindOf(key) {
	case kindString:
		return lualib.PrintableLiteral(r.String())
	case kindNumber:
		n := r.Number()
		if math.IsInf(n, 0) { // math.huge is not a constant
			return strings.Replace(lualib.NumberLiteral(n), "math.huge", "1e999", 1)
		}
		return lualib.NumberLiteral(n)
	}
	return fmt.Sprint(r.Bool())
}

// indexOf returns the Lua that reads a key of a table, such as .name or [5].
func indexOf(key []byte) string {
	r := codec.NewReader(key)
	if kindOf(key) == kindString {
		if name := r.String(); lualib.IsName(name) {
			return "." + name
		}
	}
	return "[" + literalOf(key) + "]"
}

// luaPath returns the Lua expression for a path in an object's state.
func luaPath(object string, path command.Path) (string, error) {
	if !lualib.IsName(object) {
		return "", fmt.Errorf("invalid object name %.100q", object)
	}
	var text strings.Builder
	text.WriteString(object)
	for _, key := range path {
		text.WriteString(indexOf(key))
	}
	return text.String(), nil
}

func isNil(encoded []byte) bool {
	r := codec.NewReader(encoded)
	return r.Peek() == codec.KindNil
}
