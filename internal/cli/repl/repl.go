package repl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/chzyer/readline"
	"golang.org/x/term"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/cli/interrupt"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/shell"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

// Config configures Run.
type Config struct {
	Node    Node
	User    string // the login that Node uses, if any
	As      string // the argument of an initial .as, if any
	Timeout time.Duration
	Mode    client.Mode // read consistency mode
	JSON    bool
	Banner  string // printed first on a terminal
	Extra   []DotCommand
	SQL     SQL
	Files   []string // script files given at startup
	Prints  *prints  // output of in-process nodes; nil if there are none
	// Reload lists the files and directories to watch. Their scripts are redeployed when
	// saved, as are scripts deployed with .load. It is nil outside a development cluster.
	Reload  []string
	Stopped <-chan struct{} // closed when the embedded node stops; the REPL then exits
}

// statusPeriod is how often the node's status is polled to update the prompt.
const statusPeriod = time.Second

// Run reads standard input until EOF: interactively if it is a terminal, and otherwise as a
// script.
func Run(ctx context.Context, conf Config) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-conf.Stopped:
			cancel()
		case <-ctx.Done():
		}
	}()
	if term.IsTerminal(int(os.Stdin.Fd())) {
		return runTerminal(ctx, conf)
	}
	s := shell.New(shell.Config{Cluster: conf.Node, User: conf.User, Timeout: conf.Timeout, Mode: conf.Mode, JSON: conf.JSON, Out: tty.Stdout, Err: tty.Stderr})
	c := NewConsole(s, conf.Node, "stdin", conf.Extra)
	c.SQL = conf.SQL
	return interrupt.Run(ctx, func(ctx context.Context) error {
		defer s.Close() // it waits for cleanups, which a pair of signals must not cut short
		if err := dotAs(ctx, c, conf.As); err != nil {
			return err
		}
		return RunInput(ctx, c, os.Stdin)
	})
}

// terminal is an interactive REPL.
type terminal struct {
	conf    Config
	rl      *readline.Instance
	history *history
	console *Console
	keys    *typeahead
	cells   cells
	typed   []string // lines of the current, incomplete input
	prompt  atomic.Pointer[string]
	more    atomic.Bool                      // show the continuation prompt
	ended   atomic.Pointer[clierr.ExitError] // set when a signal ends the REPL
	colours bool

	question atomic.Pointer[string] // replaces the prompt while the REPL asks for confirmation
	indent   atomic.Int32           // the automatic indentation of the current line, in spaces
	editing  atomic.Bool            // the line was ended by editKey
	open     atomic.Value           // the console's openText, for Paint

	display  *os.File // shows the prompt: standard output, unless only standard error is a terminal
	screen   screen
	out, err io.Writer
}

func runTerminal(ctx context.Context, conf Config) error {
	t := &terminal{conf: conf, colours: tty.Colours(), display: os.Stdout}
	redirected := !tty.Is(os.Stdout) && tty.Is(os.Stderr)
	if redirected {
		t.display = os.Stderr
	}
	t.keys = &typeahead{in: tty.Stdin, cells: &t.cells}
	t.setPrompt(ctx)
	rl, err := readline.NewEx(&readline.Config{
		Prompt: t.promptText(), HistoryLimit: historyLinesMax, HistorySearchFold: true,
		DisableAutoSaveHistory: true, AutoComplete: t, Painter: t, FuncFilterInputRune: t.filter, Listener: t,
		InterruptPrompt: "^C", EOFPrompt: "\n", Stdin: t.keys, Stdout: t.display,
		FuncGetWidth: screenWidth, FuncMakeRaw: t.keys.makeRaw, FuncExitRaw: t.keys.exitRaw,
	})
	if err != nil {
		return err
	}
	defer rl.Close()
	t.rl, t.history = rl, newHistory(rl, &t.cells)
	t.screen.redraws = rl.Terminal.IsReading
	t.out = tty.Guard{Terminal: &screenWriter{&t.screen, rl.Stdout(), rl.Config.Stdout}}
	t.err = tty.Guard{Terminal: &screenWriter{&t.screen, rl.Stderr(), rl.Config.Stderr}}
	banner := t.out
	if redirected {
		t.out = tty.Stdout
	}
	defer t.history.file.Close()
	s := shell.New(shell.Config{Cluster: conf.Node, User: conf.User, Timeout: conf.Timeout, Mode: conf.Mode, JSON: conf.JSON, Out: t.out, Err: t.err, KeepGoing: true,
		Pretty: &luatext.Pretty{Width: screenWidth, Colours: t.colours && !redirected}})
	defer func() { // Close can block on a timer's external command; let a second signal force an exit
		_ = interrupt.Run(ctx, func(context.Context) error { s.Close(); return nil })
	}()
	t.console = NewConsole(s, conf.Node, "input", conf.Extra)
	t.console.SQL = conf.SQL
	if err := dotAs(ctx, t.console, conf.As); err != nil {
		return err
	}
	t.console.confirm, t.console.history = t.confirm, t.history
	if !redirected {
		t.console.terminal = os.Stdin
	}
	for _, file := range conf.Files {
		t.console.CameFrom(file)
	}
	if conf.Prints != nil {
		conf.Prints.redirect(t.err)
	}
	if conf.Banner != "" {
		fmt.Fprintln(banner, conf.Banner)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	t.console.background = ctx
	go t.follow(ctx)
	if conf.Reload != nil {
		t.console.reloader = &reloader{console: t.console, paths: conf.Reload}
		go t.console.reloader.run(ctx)
	}
	signaled := make(chan os.Signal, 1)
	if signals := interrupt.EndSignals(); len(signals) > 0 {
		signal.Notify(signaled, signals...)
	}
	defer signal.Stop(signaled)
	go func() { // close readline when the session ends, instead of waiting for the next key
		select {
		case <-s.Done():
		case signal := <-signaled:
			t.ended.Store(interrupt.Exit(signal))
		case <-ctx.Done():
		}
		rl.Close()
	}()
	// Load the objects now, so that the first Tab can complete their names.
	if err := s.Refresh(ctx); err != nil {
		fmt.Fprintf(t.err, "%v\n", err)
	}
	return t.loop(ctx, s)
}

// screenWidth returns the width of the terminal, or a default if it is unknown.
func screenWidth() int {
	const usual = 80
	if width := readline.GetScreenWidth(); width > 0 {
		return width
	}
	return usual
}

// heightOf returns the height of a terminal, or a default if it is unknown.
func heightOf(tty *os.File) int {
	const (
		usual = 24
		least = 3 // rows for .watch: its heading, one line of the value, and the cursor
	)
	if _, height, err := term.GetSize(int(tty.Fd())); err == nil && height >= least {
		return height
	}
	return usual
}

// Do implements readline.AutoCompleter. It may be called before the console exists.
func (t *terminal) Do(line []rune, pos int) ([][]rune, int) {
	if t.console == nil {
		return nil, 0
	}
	rest, word := t.console.complete(t.cells.text(line[:pos]), t.cells.text(line[pos:]))
	if strings.ContainsFunc(word, func(r rune) bool { return r > '~' }) {
		return rest, 0 // a length of 0 stops readline from displaying the word's placeholder runes
	}
	return rest, len(word)
}

// OnChange implements readline.Listener: it is called after each key.
func (t *terminal) OnChange(line []rune, pos int, key rune) (newLine []rune, newPos int, ok bool) {
	editsSearch := key >= ' ' || key == readline.CharBckSearch || key == readline.CharFwdSearch || key == readline.CharCtrlH
	if t.rl.Operation.IsSearchMode() && editsSearch {
		return nil, 0, false // leave the line unchanged during a history search
	}
	text, replaced := t.history.found()
	if !replaced && pos == len(line) && key > ' ' && key <= '~' {
		text, replaced = reindent(string(line), int(t.indent.Load()))
	}
	if replaced {
		line = []rune(text)
		pos = len(line)
	}
	if newLine, newPos, ok = t.cells.changed(line, pos, key, tty.Width(t.promptText()), screenWidth()); ok || !replaced {
		return newLine, newPos, ok
	}
	return slices.Clone(line), pos, true
}

// filter intercepts each key before readline handles it. It closes an open completion list
// or search on Ctrl-C or a paste. Otherwise readline would not clear the line on Ctrl-C,
// and would treat the paste as input to the list or search.
func (t *terminal) filter(key rune) (rune, bool) {
	if t.rl != nil && (key == readline.CharInterrupt || key >= firstPlaceholder) {
		if t.rl.Operation.IsInCompleteMode() {
			t.rl.Operation.ExitCompleteMode(true)
		}
		if t.rl.Operation.IsSearchMode() {
			t.rl.Operation.ExitSearchMode(true)
		}
	}
	if key == readline.CharCtrlZ && t.rl != nil {
		t.suspend()
		return key, false // readline redraws the line
	}
	if key == editKey {
		t.editing.Store(true)
		return readline.CharBell, true
	}
	if key == deleteKey {
		t.cells.deleting = true
		return readline.CharBell, true // the bell key only closes a search or list; OnChange deletes the character
	}
	if t.console == nil || t.rl.Operation.IsSearchMode() || t.rl.Operation.IsInCompleteMode() {
		return key, true
	}
	switch key {
	case readline.CharPrev, readline.CharNext, readline.CharLineStart, readline.CharLineEnd:
		if t.cells.moves(key) {
			return readline.CharBell, true // a no-op; OnChange moves the cursor
		}
	}
	if t.history.search(key, t.cells.last[:t.cells.at]) {
		return readline.CharBell, true // OnChange shows the match
	}
	return key, true
}

// suspend handles Ctrl-Z. readline's own handler would wait forever if the process is not
// stopped.
func (t *terminal) suspend() {
	t.rl.Clean()
	t.bracketPastes(pasteOff)
	_ = t.keys.exitRaw() // readline will report the error if the terminal is unusable
	stopJob()
	_ = t.keys.makeRaw()
	t.bracketPastes(pasteOn)
}

// bracketPastes sends pasteOn or pasteOff to a terminal that understands them.
func (t *terminal) bracketPastes(sequence string) {
	if os.Getenv("TERM") != "dumb" {
		io.WriteString(t.display, sequence) // readline will report the error if the terminal is unusable
	}
}

func (t *terminal) loop(ctx context.Context, s *shell.Session) error {
	// Ctrl-C is an ordinary key while readline is reading. At other times it raises SIGINT,
	// which would kill the process, so catch the signal. Never remove the handler: a signal
	// during exit could otherwise leave the terminal in raw mode.
	interrupts := make(chan os.Signal, 1)
	signal.Notify(interrupts, os.Interrupt)
	for {
		if interrupted(interrupts) {
			t.forget()
		}
		t.rl.SetPrompt(t.promptText())
		t.open.Store(t.console.openText())
		line, err := t.readInput(indentation(t.console.pending))
		interrupted(interrupts) // an interrupt from before Enter must not cancel this input
		switch ended := t.ended.Load(); {
		case ended != nil:
			return ended
		case s.Err() != nil:
			return s.Err()
		case errors.Is(err, readline.ErrInterrupt):
			t.forget()
			continue
		case err != nil: // io.EOF: Ctrl-D, or the terminal is gone
			t.forget()
			t.leave(ctx, s)
			return nil
		}
		var more bool
		err = interrupt.Run(ctx, func(ctx context.Context) (err error) {
			more, err = t.run(ctx, line)
			return err
		})
		t.more.Store(more)
		if !more {
			t.remember()
		}
		var exit *clierr.ExitError
		switch {
		case errors.Is(err, errQuit):
			t.leave(ctx, s)
			return nil
		case s.Err() != nil:
			return s.Err()
		case errors.As(err, &exit): // terminated by a signal
			return err
		case err != nil:
			t.report(err)
		}
	}
}

// leaveWait limits how long the REPL waits for the calls in flight when the user exits.
const leaveWait = 5 * time.Second

// leave waits for the asynchronous calls in flight, which print their errors.
func (t *terminal) leave(ctx context.Context, s *shell.Session) {
	ctx, cancel := context.WithTimeout(ctx, leaveWait)
	defer cancel()
	err := interrupt.Run(ctx, func(ctx context.Context) error {
		defer context.AfterFunc(ctx, s.Close)() // nothing else ends a timer that never yields
		return s.DrainWrites(ctx)
	})
	if err != nil || ctx.Err() != nil {
		fmt.Fprintln(t.err, diag.New(diag.UnfinishedTask, "calls or timers were still running, and their outcome is unknown"))
	}
}

func (t *terminal) confirm(question string) bool {
	question += " [y/N] "
	t.question.Store(&question)
	defer t.question.Store(nil)
	t.rl.SetPrompt(question)
	answer, err := t.readInput(0)
	answer = strings.ToLower(strings.TrimSpace(answer))
	return err == nil && (answer == "y" || answer == "yes")
}

// readInput reads typed or pasted text until Enter. indent is the number of spaces that the
// line starts with.
func (t *terminal) readInput(indent int) (string, error) {
	t.indent.Store(int32(indent))
	t.editing.Store(false)
	if t.colours { // the last output may have left a colour set
		fmt.Fprint(t.display, tty.Reset)
	}
	t.bracketPastes(pasteOn)
	defer t.bracketPastes(pasteOff)
	_ = t.keys.makeRaw() // readline prints the prompt first, and would miss keys typed in between
	t.screen.beginLine()
	line, err := t.rl.ReadlineWithDefault(strings.Repeat(" ", indent))
	t.screen.reading.Store(false)
	return strings.TrimRight(t.cells.text([]rune(line)), "\n"), err
}

// remember adds the lines typed so far to the history as one entry.
func (t *terminal) remember() {
	t.history.add(strings.Join(t.typed, "\n"))
	t.typed = nil
}

// forget discards an incomplete input, but keeps it in the history.
func (t *terminal) forget() {
	t.remember()
	t.console.reset()
	t.more.Store(false)
}

// interrupted consumes a pending interrupt and reports whether there was one.
func interrupted(interrupts <-chan os.Signal) bool {
	select {
	case <-interrupts:
		return true
	default:
		return false
	}
}

// report prints an error with its source line, traceback and advice, where available.
func (t *terminal) report(err error) {
	text := luatext.ErrorText(err, t.console.Session.JSON.Load())
	if failed, ok := errors.AsType[*command.Error](err); ok && failed.Code == command.CodeScript { // another client may have redeployed the script
		ctx, cancel := context.WithTimeout(context.Background(), shell.CompleteTimeout)
		t.console.Session.Refresh(ctx) // on failure, the cached source is shown
		cancel()
	}
	place := shell.PlaceOf(err, t.console.source, t.console.Session.Description())
	if t.colours {
		text = tty.Paint(tty.Red, text)
	}
	if place != "" {
		text += "\n" + place
	}
	text += luatext.TracebackLines(err)
	if advice := t.console.advice(err); advice != "" {
		text += "\n" + advice
	}
	if left := t.console.left; left > 0 {
		text += fmt.Sprintf("\n%s skipped", tty.Count(left, "remaining line"))
	}
	fmt.Fprintln(t.err, text)
}

// follow polls the node and updates the prompt when its name, role or term changes. It also
// announces when the connection or the leader is lost or regained.
func (t *terminal) follow(ctx context.Context) {
	tick := time.NewTicker(statusPeriod)
	defer tick.Stop()
	lost, leaderless := false, false
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		before := t.promptText()
		st, err := t.setPrompt(ctx)
		if ctx.Err() != nil {
			return
		}
		if err != nil && !lost {
			fmt.Fprintf(t.err, "connection lost: %v\n", err)
		}
		if err == nil && lost {
			fmt.Fprintln(t.err, "reconnected")
		}
		lost = err != nil
		if st != nil && leaderless != (st.Leader == "") {
			if leaderless = st.Leader == ""; leaderless {
				fmt.Fprintf(t.err, "no leader: %s is waiting for an election\n", st.Name)
			} else {
				fmt.Fprintf(t.err, "%s is the leader, term %d\n", st.Leader, st.Term)
			}
		}
		if after := t.promptText(); after != before {
			t.rl.SetPrompt(after)
			if t.screen.reading.Load() {
				t.rl.Refresh()
			}
		}
	}
}

func (t *terminal) setPrompt(ctx context.Context) (*client.NodeStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, statusPeriod)
	defer cancel()
	st, err := t.conf.Node.NodeStatus(ctx)
	text := prompt(st)
	t.prompt.Store(&text)
	return st, err
}

func (t *terminal) promptText() string {
	if q := t.question.Load(); q != nil {
		return *q
	}
	text := *t.prompt.Load()
	if t.console != nil {
		text += t.console.actingText()
	}
	text += "> "
	if t.more.Load() {
		return strings.Repeat(" ", max(tty.Width(text)-4, 0)) + "... "
	}
	return text
}

// prompt returns the start of the prompt for a node's status. st is nil while the REPL is
// disconnected.
func prompt(st *client.NodeStatus) string {
	if st == nil {
		return "syncsh (no node)"
	}
	if st.Role == "past" {
		return fmt.Sprintf("syncsh %s at %d", st.Name, st.Applied)
	}
	return fmt.Sprintf("syncsh %s %s t%d", st.Name, st.Role, st.Term)
}
