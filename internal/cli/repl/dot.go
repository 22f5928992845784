package repl

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/syncsh/syncsh/internal/api"
	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/cli/render"
	"github.com/syncsh/syncsh/internal/cli/shell"
	"github.com/syncsh/syncsh/internal/cli/tty"
)

// DotCommand is a command of the REPL.
type DotCommand struct {
	Name string // with its dot
	Args string // as the help shows them
	Help string
	Run  func(ctx context.Context, c *Console, arg string) error
}

var dotCommands []DotCommand

func init() { // refers to itself through .help
	dotCommands = []DotCommand{
		{".help", "", "this list", dotHelp},
		{".objects", "", "objects and their methods", dotObjects},
		{".status", "", "the cluster at a glance", dotStatus},
		{".members", "", "the members", dotMembers},
		{".connect", "NODE", "asks another node from now on", dotConnect},
		{".load", "FILE", "deploys a script that defines objects, or one of the library by its name; runs any other here", dotLoad},
		{".edit", "[OBJECT]|new", "opens the object's script, or an example to begin with, in $EDITOR and deploys it; writes it to the file that it came from too", dotEdit},
		{".drop", "OBJECT", "removes an object and its state", dotDrop},
		{".all", "", "prints the last results again, uncut", dotAll},
		{".page", "", "shows them in $PAGER, less if it is not set", dotPage},
		{".explain", "CALL", "shows what a call would change: counter:inc(5), or: as USER counter:inc(5)", dotExplain},
		{".watch", "[PERIOD] EXPR", "shows the expression's value, as often as 1s or 500ms says", dotWatch},
		{".stop", "", "stops .watch, all timers and watches", dotStop},
		{".time", "on|off", "prints how long each input took, and where its calls spent their time", onOff(".time", func(s *shell.Session) *atomic.Bool { return &s.Timing })},
		{".stale", "on|off", "reads from this node without asking the leader", onOff(".stale", func(s *shell.Session) *atomic.Bool { return &s.Stale })},
		{".json", "on|off", "prints results as JSON", onOff(".json", func(s *shell.Session) *atomic.Bool { return &s.JSON })},
		{".snapshot", "", "dumps the state to disk now", dotSnapshot},
		{".quit", "", "leaves, as Ctrl-D does", func(context.Context, *Console, string) error { return errQuit }},
	}
}

// isDot tells whether a line is a dot-command and not a number such as .5.
func isDot(line string) bool {
	return len(line) > 1 && line[0] == '.' && (line[1] >= 'a' && line[1] <= 'z' || line[1] >= 'A' && line[1] <= 'Z')
}

// dotNamed finds a dot-command.
func dotNamed(dots []DotCommand, name string) (d DotCommand, ok bool) {
	if i := slices.IndexFunc(dots, func(d DotCommand) bool { return d.Name == name }); i >= 0 {
		return dots[i], true
	}
	return d, false
}

func (c *Console) dot(ctx context.Context, line string) error {
	name, arg, _ := strings.Cut(line, " ")
	if d, ok := dotNamed(c.dots, name); ok {
		return d.Run(ctx, c, strings.TrimSpace(arg))
	}
	var names []string
	for _, d := range c.dots {
		names = append(names, d.Name)
	}
	return &shell.UsageError{Text: fmt.Sprintf("no command '%s'%s", name, api.Suggest(name, names))}
}

func dotHelp(_ context.Context, c *Console, _ string) error {
	var rows [][]string
	for _, d := range c.dots {
		rows = append(rows, []string{strings.TrimSpace(d.Name + " " + d.Args), d.Help})
	}
	rows = append(rows, []string{"?NAME", "documentation of an object or a method"},
		[]string{"??NAME", "source of an object's script or of a method"})
	_, err := io.WriteString(c.out, tty.Columns(rows, "", c.width()))
	return err
}

// width of the terminal, 0 without one.
func (c *Console) width() int {
	if c.pretty == nil {
		return 0
	}
	return c.pretty.Width()
}

func dotObjects(ctx context.Context, c *Console, _ string) error {
	if err := c.Session.Refresh(ctx); err != nil {
		return err
	}
	render.WriteObjects(c.out, c.Session.Description(), c.width())
	if c.Session.Partial() {
		fmt.Fprintln(c.out, "... and more instances; 'syncsh scripts' lists all")
	}
	return nil
}

func dotStatus(ctx context.Context, c *Console, _ string) error {
	s, err := c.node.Status(ctx)
	if err == nil {
		render.WriteStatus(c.out, s)
	}
	return err
}

func dotMembers(ctx context.Context, c *Console, _ string) error {
	s, err := c.node.NodeStatus(ctx)
	if err == nil {
		render.WriteMembers(c.out, s.Members)
	}
	return err
}

func dotConnect(ctx context.Context, c *Console, name string) error {
	s, err := c.node.NodeStatus(ctx)
	if err != nil {
		return err
	}
	var names []string
	for _, m := range s.Members {
		if m.Name == name && m.Addr != "" {
			if err := c.node.Use(ctx, m.Addr); err != nil {
				return err
			}
			s, err := c.node.NodeStatus(ctx)
			if err == nil {
				fmt.Fprintf(c.out, "connected to %s, %s\n", s.Name, s.Role)
			}
			return err
		}
		names = append(names, m.Name)
	}
	switch {
	case len(names) <= 1:
		return &shell.UsageError{Text: "there is one node, and this is it; syncsh dev has three"}
	case name == "":
		return &shell.UsageError{Text: ".connect needs the name of a node: there are " + strings.Join(names, ", ")}
	}
	return &shell.UsageError{Text: fmt.Sprintf("no node '%s' to connect to: there are %s", name, strings.Join(names, ", "))}
}

func dotAll(ctx context.Context, c *Console, _ string) error {
	text, err := c.Session.Results(ctx)
	if err == nil {
		_, err = io.WriteString(c.out, text)
	}
	return err
}

func dotPage(ctx context.Context, c *Console, _ string) error {
	text, err := c.Session.Results(ctx)
	if err != nil {
		return err
	}
	return runTool("PAGER", "less -R", strings.NewReader(text))
}

// runTool runs the program that a variable of the environment names, on this terminal.
func runTool(variable, usual string, in io.Reader, args ...string) error {
	words := strings.Fields(os.Getenv(variable))
	if len(words) == 0 {
		words = strings.Fields(usual)
	}
	cmd := exec.Command(words[0], append(words[1:], args...)...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = in, os.Stdout, os.Stderr
	toolRuns.Store(true)
	defer toolRuns.Store(false)
	if err := cmd.Run(); err != nil {
		return &shell.LuaError{Text: fmt.Sprintf("%s: %v; $%s may name another program", words[0], err, variable)}
	}
	return nil
}

func dotStop(ctx context.Context, c *Console, _ string) error {
	n, err := c.Session.StopTimers(ctx)
	if err == nil && n == 0 {
		fmt.Fprintln(c.out, "nothing to stop")
	}
	return err
}

// onOff sets a flag, or without an argument prints it.
func onOff(name string, flag func(*shell.Session) *atomic.Bool) func(context.Context, *Console, string) error {
	return func(_ context.Context, c *Console, arg string) error {
		f := flag(c.Session)
		switch arg {
		case "on", "off":
			f.Store(arg == "on")
		case "":
			state := "off"
			if f.Load() {
				state = "on"
			}
			fmt.Fprintf(c.out, "%s is %s\n", name, state)
		default:
			return &shell.UsageError{Text: fmt.Sprintf("on or off expected, not '%s'", arg)}
		}
		return nil
	}
}

func dotExplain(ctx context.Context, c *Console, arg string) error {
	c.source = arg // of which errors show a line
	if c.numbers {
		arg = strings.Repeat("\n", c.line-1) + arg
	}
	return c.Session.Explain(ctx, c.name, arg)
}

func dotSnapshot(ctx context.Context, c *Console, _ string) error {
	index, err := c.node.Snapshot(ctx)
	if err == nil {
		fmt.Fprintf(c.out, "snapshot at index %d\n", index)
	}
	return err
}

// showSource is ??name.
func (c *Console) showSource(ctx context.Context, name string) error {
	if name == "" {
		return &shell.UsageError{Text: "?? needs an object or a method, such as ??counter.inc"}
	}
	if err := c.Session.Refresh(ctx, shell.ObjectIn(name)); err != nil {
		return err
	}
	text, err := deploy.SourceOf(c.Session.Description(), name)
	if err != nil {
		return err
	}
	text = strings.TrimRight(text, "\n")
	if c.pretty != nil && c.pretty.Colours {
		text = shell.Highlight(text, nil)
	}
	fmt.Fprintln(c.out, text)
	return nil
}
