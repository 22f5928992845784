package luatext

import (
	"fmt"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/command"
)

// A LogCommand is a command from the replicated log, decoded for text and JSON output.
type LogCommand struct {
	Kind    string `json:"kind"`           // call, deploy, create, drop, setting, user, tick, ...
	User    string `json:"user,omitempty"` // the sender; empty if it was a member or used the cluster key
	As      string `json:"as,omitempty"`   // the name that the sender acted for
	Session uint64 `json:"session,omitempty"`
	Serial  uint64 `json:"serial,omitempty"`
	Object  string `json:"object,omitempty"`
	Method  string `json:"method,omitempty"`
	Args    []any  `json:"args,omitempty"` // values that JSON cannot represent are in Lua notation
	Text    string `json:"text"`           // in Lua notation
}

// Sender returns the user and the name that it acted for, as in `shop as "shop:anna"`. Either
// may be missing.
func (l LogCommand) Sender() string {
	if l.As == "" {
		return l.User
	}
	return strings.TrimPrefix(l.User+" as "+Format(lua.LString(l.As)), " ")
}

// Who returns the sender or, without one, whatever else identifies the command's origin.
func (l LogCommand) Who() string {
	switch {
	case l.Sender() != "":
		return l.Sender()
	case l.Session != 0:
		return fmt.Sprintf("session %016x", l.Session)
	case l.Kind == "tick":
		return "timer"
	}
	return "-"
}

// chunkTextMax limits the text of an exec command or a list of objects, which is shown on one line.
const chunkTextMax = 400

// DecodeLogCommand decodes a log command for display.
func DecodeLogCommand(b []byte) (LogCommand, error) {
	c, err := command.Decode(b)
	if err != nil {
		return LogCommand{}, err
	}
	l := LogCommand{Kind: c.Kind.String(), User: command.UserOf(c.Login), As: c.As, Session: c.Session, Serial: c.Serial, Object: c.Object, Method: c.Method}
	fields := func(values ...lua.LValue) {
		l.Args, l.Text = plainList(values), l.Kind
		for _, v := range values {
			l.Text += " " + Format(v)
		}
	}
	switch c.Kind {
	case command.Call:
		var args []lua.LValue
		args, err = DecodeValues(c.Args)
		l.Args, l.Text = plainList(args), fmt.Sprintf("%s:%s(%s)", c.Object, c.Method, formatList(args))
	case command.Exec:
		var args []lua.LValue
		args, err = DecodeValues(c.Args)
		fields(append([]lua.LValue{lua.LString(c.Source)}, args...)...)
		if undo, ok := c.Undo(); ok {
			l.Text = "undo " + Harmless(undo.Arguments())
		}
		if len(l.Text) > chunkTextMax {
			l.Text = fmt.Sprintf("%s... (%d bytes; --json shows all)", clipText(l.Text, chunkTextMax), len(c.Source))
		}
	case command.Deploy, command.Startup, command.Replace, command.Suspend:
		var sizes []string
		for _, s := range c.Scripts {
			sizes = append(sizes, fmt.Sprintf("%s (%d bytes)", s.Name, len(s.Source)))
			l.Args = append(l.Args, s.Name)
		}
		l.Kind, l.Text = "deploy", "deploy "+strings.Join(sizes, ", ")
		if c.Kind == command.Startup {
			l.Text += " at startup of " + Format(lua.LString(c.Node))
		} else if c.Kind == command.Suspend {
			l.Text += " with --ignore schema"
		}
	case command.Create:
		names := []lua.LValue{lua.LString(c.Object), lua.LString(c.Prototype)}
		l.Args, l.Text = plainList(names[1:]), "object("+formatList(names)+")"
	case command.Drop:
		fields()
		l.Text += " " + c.Object
	case command.DropAll:
		l.setObjects("drop", c.Objects)
	case command.Load:
		l.setLoad(c)
	case command.Setting:
		fields(lua.LString(c.Name), lua.LNumber(c.Value))
	case command.Timers:
		fields(lua.LNumber(c.Action), lua.LNumber(c.Timer))
		l.Text = "timers " + c.Action.Text(c.Timer)
	case command.TimersAfter:
		fields(lua.LNumber(c.Action), lua.LNumber(0), lua.LNumber(c.Timer))
		l.Text = "timers " + c.Action.PageText(c.Timer)
	case command.SetUser: // omit the keys: anyone with the node key can impersonate a node
		l.Args, l.Text = []any{c.Name, c.Rights}, fmt.Sprintf("user %s: %s", c.Name, strings.Join(c.Rights, " "))
		switch {
		case len(c.PublicKey)+len(c.NodeKey) > 0:
		case len(c.Rights) > 0:
			l.Text += " (same secret)"
		default:
			l.Args, l.Text = []any{c.Name}, fmt.Sprintf("user %s: removed", c.Name)
		}
	case command.Upgrade:
		l.Args, l.Text = []any{c.Version}, fmt.Sprint("machine version ", c.Version)
	case command.Demoted:
		id := fmt.Sprintf("%016x", c.Member)
		l.Kind = "demoted"
		l.Args = []any{id, c.Demoted}
		l.Text = fmt.Sprintf("member %s: %v", id, c.Demoted)
	default:
		fields()
	}
	return l, err
}

func (l *LogCommand) setObjects(verb string, names []string) {
	for _, name := range names {
		l.Args = append(l.Args, name)
	}
	l.Text = verb + " " + strings.Join(names, ", ")
	if len(l.Text) > chunkTextMax {
		l.Text = fmt.Sprintf("%s... (%d objects; --json shows all)", clipText(l.Text, chunkTextMax), len(names))
	}
}

func (l *LogCommand) setLoad(c command.Command) {
	switch c.Load.Step {
	case command.LoadBegin:
		l.setObjects(fmt.Sprintf("load begins, from a backup of index %d:", c.Load.Plan.Index), c.Objects)
	case command.LoadPage:
		l.Text = fmt.Sprintf("load page %d (%d bytes)", c.Load.Number, len(c.Load.Page))
	case command.LoadCommit:
		l.setObjects("load", c.Objects)
	case command.LoadAbort:
		l.Text = "load aborted"
	}
}
