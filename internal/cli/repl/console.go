package repl

import (
	"bufio"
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
	"github.com/syncsh/syncsh/internal/textfile"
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
	terminal *os.File // nil without one

	pending []string // lines of an input that is not complete yet
	line    int      // lines read before pending
	source  string   // the last input, for messages that show a place in it
	left    int      // lines behind it that came in one piece with it

	script  bool              // pending is a script that defines objects: .deploy ends it
	refused map[string]string // what .edit left that could not be deployed, by script
	files   map[string]string // where scripts came from, by their names
}

// errQuit is returned by a line that leaves.
var errQuit = errors.New("quit")

// helpBehind is a question with its mark behind the name.
var helpBehind = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_.:]*\?\??$`)

// inputBytesMax bounds one line of input that is not a terminal.
const inputBytesMax = 16 << 20

// NewConsole makes a console; extra dot-commands come before the common ones.
func NewConsole(s *shell.Session, node Node, name string, extra []DotCommand) *Console {
	conf := s.Config()
	return &Console{
		Session: s, node: node, out: s, err: conf.Err, pretty: conf.Pretty, name: name, refused: map[string]string{}, files: map[string]string{},
		dots: append(extra[:len(extra):len(extra)], dotCommands...),
	}
}

// Line takes one line. more says that the input goes on in the next line.
func (c *Console) Line(ctx context.Context, line string) (more bool, err error) {
	if len(c.pending) == 0 {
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
			fmt.Fprintln(c.err, "a script begins here: .deploy ends it and sends it to the cluster, Ctrl-C drops it")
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
	err = c.Session.Input(ctx, c.name, at, c.source)
	if errors.Is(err, shell.ErrIncomplete) {
		return c.goesOn(line)
	}
	c.reset()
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
	if strings.TrimSpace(line) == "" && !slices.Contains(before, line) {
		fmt.Fprintln(c.err, "the input is not complete: Ctrl-C drops it")
	}
	return true, nil
}

// Lines takes what was typed or pasted in one piece: a script that defines objects as a
// whole, anything else line by line until one fails.
func (c *Console) Lines(ctx context.Context, text string) (more bool, err error) {
	lines := strings.Split(text, "\n")
	c.left = 0
	if script := strings.TrimSuffix(text, "\n"+deployLine); len(lines) > 1 && len(c.pending) == 0 && deploy.DefinesObjects(script) {
		return false, c.deployTyped(ctx, script)
	}
	for i, line := range lines {
		c.left = len(lines) - i - 1
		more, err = c.Line(ctx, line)
		if err != nil || c.Session.Err() != nil {
			return more, err
		}
	}
	return more, nil
}

// Source is the last Lua input.
func (c *Console) Source() string { return c.source }

// reset forgets an input that is not complete.
func (c *Console) reset() {
	c.line += len(c.pending)
	c.pending, c.script = nil, false
}

// RunInput reads input that is not a terminal: each line as the REPL would, but the
// first error ends it. It then waits for asynchronous calls that are open.
func RunInput(ctx context.Context, c *Console, in io.Reader) error {
	c.numbers = true
	in, err := textfile.NewReader(in)
	if err != nil {
		return fmt.Errorf("%s: %w", c.name, err)
	}
	lines := bufio.NewScanner(in)
	lines.Buffer(make([]byte, 0, 64<<10), inputBytesMax)
	for lines.Scan() {
		if _, err := c.Line(ctx, strings.TrimPrefix(lines.Text(), "\xef\xbb\xbf")); err != nil {
			var usage *shell.UsageError
			var badFile *deploy.ArgumentError
			switch {
			case errors.Is(err, errQuit):
				return nil
			case errors.As(err, &usage), errors.As(err, &badFile): // of a dot-command: the script is wrong, not the command line
				return &shell.LuaError{Text: fmt.Sprintf("%s:%d: %s", c.name, c.line, err)}
			}
			return err
		}
		if err := c.Session.Err(); err != nil {
			return err
		}
	}
	if err := lines.Err(); err != nil {
		return fmt.Errorf("%s: %w", c.name, err)
	}
	if len(c.pending) > 0 {
		return &shell.LuaError{Text: fmt.Sprintf("%s:%d: the input ends before this statement does%s", c.name, c.line+1, shell.UnfinishedHint(strings.Repeat("\n", c.line)+c.source))}
	}
	return c.Session.Drain(ctx, false)
}
