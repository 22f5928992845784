package repl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/cli/shell"
)

// Node is a Cluster that also tells about itself: a client.Client.
type Node interface {
	shell.Cluster
	deploy.Deployer
	NodeStatus(ctx context.Context) (*client.NodeStatus, error)
	Status(ctx context.Context) (*client.Status, error)
	Snapshot(ctx context.Context) (index uint64, err error)
	Drop(ctx context.Context, object string) error
	Use(ctx context.Context, addr string) error
}

// Console takes lines of input: Lua, whose values are printed, and commands
// that start with a dot.
type Console struct {
	Session  *shell.Session
	node     Node
	out      io.Writer
	err      io.Writer
	pretty   *shell.Pretty // nil without a terminal
	name     string        // of the input in messages
	numbers  bool          // messages count lines from the start of the whole input
	dots     []DotCommand
	terminal *os.File  // nil without one
	history  *history  // nil without a terminal
	reloader *reloader // nil outside a development cluster
	// confirm asks a yes-or-no question. It is nil without a terminal.
	confirm func(question string) bool

	pending []string // lines of an input that is not complete yet
	line    int      // lines read before pending
	source  string   // the last input, for messages that show a place in it
	left    int      // lines behind it that came in one piece with it

	ahead    *script // the lines after the current one; nil if they are passed one by one
	ranUntil int     // the last line of the last Lua input
	returned bool    // the current line has ended its script

	script bool              // pending is a script that defines objects: .deploy ends it
	drafts map[string]draft  // edits that could not be deployed, by script
	files  map[string]string // where scripts came from, by their names
}

// errQuit is returned by a line that leaves.
var errQuit = errors.New("quit")

// helpBehind is a question with its mark behind the name.
var helpBehind = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_.:]*\?\??$`)

// NewConsole makes a console; extra dot-commands come before the common ones.
func NewConsole(s *shell.Session, node Node, name string, extra []DotCommand) *Console {
	conf := s.Config()
	return &Console{
		Session: s, node: node, out: s, err: conf.Err, pretty: conf.Pretty, name: name, drafts: map[string]draft{}, files: map[string]string{},
		dots: append(extra[:len(extra):len(extra)], dotCommands...),
	}
}

// Line takes one line. more says that the input goes on in the next line.
func (c *Console) Line(ctx context.Context, line string) (more bool, err error) {
	if c.returned = false; len(c.pending) == 0 {
		trimmed := strings.TrimSpace(line)
		switch {
		case isDot(trimmed):
			c.line++
			return false, c.dot(ctx, trimmed)
		case strings.HasPrefix(trimmed, "??"):
			c.line++
			return false, c.showSource(ctx, strings.TrimSpace(trimmed[2:]))
		case strings.HasPrefix(trimmed, "?"):
			c.line++
			return false, c.Session.Help(ctx, strings.TrimSpace(trimmed[1:]))
		case helpBehind.MatchString(trimmed): // as in IPython
			name := strings.TrimRight(trimmed, "?")
			return c.Line(ctx, trimmed[len(name):]+name)
		case strings.HasPrefix(trimmed, "#!") && c.line == 0:
			line = ""
		}
		if known, err := c.bare(ctx, trimmed); known {
			c.line++
			return false, err
		}
		if c.pretty != nil && deploy.DefinesObjects(line) {
			c.script = true
			fmt.Fprintln(c.err, "defining a script: type .deploy to deploy it, Ctrl-O to edit it, Ctrl-C to cancel")
		}
	}
	c.pending = append(c.pending, line)
	if c.script {
		if strings.TrimSpace(line) != deployLine {
			return true, nil
		}
		text := strings.Join(c.pending[:len(c.pending)-1], "\n")
		c.reset()
		return false, c.deployTyped(ctx, text)
	}
	at := 1
	if c.numbers {
		at = c.line + 1
	}
	c.source = strings.Join(c.pending, "\n")
	if c.continued(ctx) {
		return true, nil
	}
	c.returned, err = c.Session.Statement(ctx, c.name, at, c.source)
	if errors.Is(err, shell.ErrIncomplete) {
		return c.goesOn(line)
	}
	c.reset()
	c.ranUntil = c.line
	return false, err
}

// goesOn is for a line behind which an input is not complete. The user is told at once if it
// never will be, and with the first empty line how to leave it.
func (c *Console) goesOn(line string) (more bool, err error) {
	if c.pretty == nil || c.left > 0 {
		return true, nil
	}
	before := c.pending[:len(c.pending)-1]
	if hint := shell.BlockHint(line); hint != "" && len(before) == 0 {
		c.reset()
		return false, &shell.LuaError{Text: "this is Lua: " + hint}
	}
	if blank := func(s string) bool { return strings.TrimSpace(s) == "" }; blank(line) && !slices.ContainsFunc(before, blank) {
		fmt.Fprintln(c.err, "the input is incomplete: Ctrl-O to edit it, Ctrl-C to cancel")
	}
	return true, nil
}

// Source is the last Lua input.
func (c *Console) Source() string { return c.source }

// reset forgets an input that is not complete.
func (c *Console) reset() {
	c.line += len(c.pending)
	c.pending, c.script = nil, false
}
