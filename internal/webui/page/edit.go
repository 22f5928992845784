package page

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/syncsh/syncsh/internal/cli/scan"
	"github.com/syncsh/syncsh/internal/cli/shell"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

var errChanged = errors.New("the value has changed since it was shown, so nothing was written")

// changedMessage is what an edit's chunk raises for errChanged. It is short, since blame shows the chunk.
const changedMessage = "value changed"

// A draft is a value as an edit begins with it.
type draft struct {
	Path   string `json:"path"` // in Lua notation
	Text   string `json:"text"`
	IsText bool   `json:"isText"` // Text is the string itself, and not Lua
	// Fixed says why the value can only be deleted. Text is then empty.
	Fixed  string `json:"fixed,omitempty"`
	Digest string `json:"digest"` // identifies the value
}

// An edit replaces or deletes the value of a draft.
type edit struct {
	location
	Digest string `json:"digest"`
	Text   string `json:"text"`
	IsText bool   `json:"isText"`
	Delete bool   `json:"delete"`
	DryRun bool   `json:"dryRun"`
}

// readEditable returns the Lua expression for a location that may be edited, and the value there.
func (c *Console) readEditable(ctx context.Context, l location) (target string, value []byte, err error) {
	path, err := l.keys()
	if err != nil {
		return "", nil, err
	}
	_, o, err := c.catalog.object(ctx, c.client, l.Object)
	switch {
	case err != nil:
		return "", nil, err
	case builtInName(o) != "":
		return "", nil, fmt.Errorf("%s is a built-in object, so only its methods may change it", o.Name)
	case len(path) == 0:
		return "", nil, errors.New("an object can't be replaced; edit one of its fields")
	}
	if target, err = luaPath(o.Name, path); err != nil {
		return "", nil, err
	}
	q := scan.All(path)
	q.Object = o.Name
	r, err := c.client.Exec(ctx, wire.OpQuery, wire.Linearizable, command.AppendPageQuery(nil, q))
	if err != nil {
		return "", nil, err
	}
	page, err := command.DecodePage(r.Values)
	if err != nil {
		return "", nil, err
	}
	if page.More {
		return "", nil, errors.New("this table is too large to change as a whole here; change its entries, or use 'syncsh exec'")
	}
	value, err = new(scan.Cursor).AppendFrom(nil, path, page) // the page is complete, so this sends no query
	return target, value, err
}

// draft returns the value at a location as text. It never returns a text that stands for another value.
func (c *Console) draft(ctx context.Context, l location) (draft, error) {
	target, value, err := c.readEditable(ctx, l)
	if err != nil {
		return draft{}, err
	}
	d := draft{Path: target, Digest: digestOf(value)}
	r := codec.NewReader(value)
	if kindOf(value) == kindString {
		d.Text = r.String()
		d.IsText = d.Text == tty.Harmless(d.Text) // else a browser would change it, as it does \r\n
	}
	tooLong := len(d.Text) > valueBytesMax
	if !d.IsText {
		literal := cellOf(value, valueBytesMax)
		d.Text = literal.Text
		tooLong = literal.Clipped
	}
	if tooLong {
		return draft{Path: target, Digest: d.Digest, Fixed: "This value is too long to edit here."}, nil
	}
	if kindOf(value) == kindTable {
		if again, err := shell.ParseValue(d.Text); err != nil || !bytes.Equal(again, value) {
			return draft{Path: target, Digest: d.Digest, Fixed: "This table has a value that would not survive as text. Edit its entries one by one."}, nil
		}
	}
	return d, nil
}

func digestOf(value []byte) string { return fmt.Sprintf("%x", sha256.Sum256(value)) }

// edit previews or applies an edit, provided that the value is still that of its draft.
func (c *Console) edit(ctx context.Context, e edit) (outcome, error) {
	replacement, err := e.replacement()
	if err != nil {
		return outcome{}, err
	}
	target, value, err := c.readEditable(ctx, e.location)
	if err != nil {
		return outcome{}, err
	}
	if digestOf(value) != e.Digest {
		return outcome{}, errChanged
	}
	chunk := editChunk(e.Object, target, value)
	args := command.Path{value, replacement}.Append(nil)
	if e.DryRun {
		return dryRun(ctx, c.client, command.AppendExecQuery(nil, command.ExecDryRun, chunk, args))
	}
	r, err := write(ctx, c.client, command.AppendExec(nil, chunk, args))
	if failed, ok := errors.AsType[*command.Error](err); ok && failed.Message == changedMessage {
		return outcome{}, errChanged
	} else if err != nil {
		return outcome{}, err
	}
	return outcome{Index: r.Index, Undo: fmt.Sprintf("syncsh undo %d %s", r.Index, c.UndoFlags)}, nil
}

func (e edit) replacement() ([]byte, error) {
	switch {
	case e.Delete:
		return codec.AppendNil(nil), nil
	case e.IsText:
		return codec.AppendString(nil, e.Text), nil
	}
	return shell.ParseValue(e.Text)
}

// editChunk returns Lua that assigns its second argument to target, if that equals its first. The path is in
// the source, so that the log and blame show it.
func editChunk(object, target string, value []byte) string {
	old, replacement := "old", "new"
	if object == old || object == replacement { // a variable would hide it
		old, replacement = "a", "b"
	}
	unchanged := target + " == " + old
	switch {
	case hasNaN(value):
		unchanged = fmt.Sprintf("(%s)(%s, %s)", equalWithNaN, target, old)
	case kindOf(value) == kindTable:
		unchanged = fmt.Sprintf("table.equal({%s}, {%s})", target, old)
	}
	return fmt.Sprintf("local %s, %s = ... assert(%s, '%s') %s = %[2]s", old, replacement, unchanged, changedMessage, target)
}

// equalWithNaN is a Lua function like table.equal, but for any values, and NaN equals itself.
const equalWithNaN = `function(...) local function same(a, b) ` +
	`if type(a) ~= "table" or type(b) ~= "table" then return a == b or a ~= a and b ~= b end ` +
	`for k, v in pairs(a) do if not same(v, b[k]) then return false end end ` +
	`return table.size(a) == table.size(b) ` +
	`end return same(...) end`

func hasNaN(value []byte) bool {
	r := codec.NewReader(value)
	if kindOf(value) == kindNumber {
		return math.IsNaN(r.Number())
	}
	return slices.ContainsFunc(slices.AppendSeq(elementsOf(value), maps.Values(fieldsOf(value))), hasNaN)
}
