package play

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lazyregexp"
	"github.com/syncsh/syncsh/internal/lint"
	"github.com/syncsh/syncsh/internal/shell"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

const (
	// inputInstructions is the instruction budget for one input and the timers that it
	// starts. It allows about a second of execution.
	inputInstructions = 10_000_000
	// inputBytesMax limits the size of an input, and inputsMax the number of queued inputs.
	inputBytesMax = 64 << 10
	inputsMax     = 100
	// linesMax and lineBytesMax limit the output buffered between polls.
	linesMax     = 500
	lineBytesMax = 8 << 10
)

// allowed lists the Lua globals available in a page. It excludes everything that can reach
// the host: os, io, http, require, loadfile, dofile and exit.
var allowed = []string{
	"_G", "_VERSION", "assert", "error", "getmetatable", "ipairs", "next", "pairs", "pcall", "print", "rawequal", "rawget", "rawset", "select",
	"setmetatable", "tonumber", "tostring", "type", "unpack", "xpcall", "coroutine", "json", "math", "string", "table",
	"acting_as", "after", "await", "every", "help", "now", "object", "sleep", "watch",
}

// Cluster is the cluster that a Prompt is connected to.
type Cluster interface {
	shell.Cluster
	deploy.Deployer
}

// A Line is a piece of output for the page to display.
type Line struct {
	Kind string `json:"kind"` // one of the Line constants
	Text string `json:"text,omitempty"`
}

// The kinds of lines.
const (
	LineOut      = "out" // a result or printed output
	LineError    = "error"
	LineMore     = "more"     // the input is incomplete and did not run
	LineEnd      = "end"      // the input has finished
	LineDeployed = "deployed" // the editor's script was deployed; Text lists the changes
	LineRefused  = "refused"  // the deploy failed; Text is the error
)

// A Prompt executes the input typed into a page, one input at a time.
type Prompt struct {
	session *shell.Session
	cluster Cluster
	inputs  chan string
	ctx     context.Context
	cancel  context.CancelFunc
	ended   sync.WaitGroup

	mu        sync.Mutex
	lines     []Line
	left      int // lines dropped since the last Take
	interrupt context.CancelFunc
}

// NewPrompt returns a Prompt, which the caller must close. world is nil for a real cluster.
func NewPrompt(c Cluster, conf shell.Config, world shell.World) *Prompt {
	p := &Prompt{cluster: c, inputs: make(chan string, inputsMax)}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	const columns = 80
	conf.Cluster, conf.World = c, world
	conf.Out, conf.Err = output{p, LineOut}, output{p, LineError}
	conf.KeepGoing, conf.Instructions = true, inputInstructions
	conf.Pretty = &luatext.Pretty{Width: func() int { return columns }}
	conf.Open = func(_ *shell.Session, l *lua.LState) { restrict(l) }
	p.session = shell.New(conf)
	p.ended.Go(p.run)
	return p
}

// restrict removes every global that is not in the allowed list.
func restrict(l *lua.LState) {
	var names []lua.LValue
	l.G.Global.ForEach(func(k, _ lua.LValue) {
		if !slices.Contains(allowed, lua.LVAsString(k)) {
			names = append(names, k)
		}
	})
	for _, k := range names {
		l.G.Global.RawSet(k, lua.LNil)
	}
}

// Close stops all running code and waits for it to exit.
func (p *Prompt) Close() {
	p.cancel()
	p.session.Close()
	p.ended.Wait()
}

type output struct {
	p    *Prompt
	kind string
}

func (o output) Write(b []byte) (int, error) {
	o.p.add(o.kind, strings.TrimSuffix(string(b), "\n"))
	return len(b), nil
}

func (p *Prompt) add(kind, text string) {
	if len(text) > lineBytesMax {
		text = strings.ToValidUTF8(text[:lineBytesMax], "") + "..."
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.lines) >= linesMax && (kind == LineOut || kind == LineError) {
		p.left++
		return
	}
	p.lines = append(p.lines, Line{kind, tty.Harmless(WithoutREPLAdvice(text))})
}

// replAdvice matches the parts of messages that advise what only the REPL and the command line have.
var replAdvice = lazyregexp.New(`, or repair the data with \.exec|; \.all shows everything, \.page opens a pager|; use --json to see everything|; --json shows all|'\.load \w+' in the REPL or `)

// WithoutREPLAdvice returns a message as a page shows it.
func WithoutREPLAdvice(text string) string { return replAdvice.ReplaceAllString(text, "") }

// Take returns the lines since the last Take.
func (p *Prompt) Take() []Line {
	p.mu.Lock()
	defer p.mu.Unlock()
	lines := p.lines
	if p.left > 0 {
		lines = append(lines, Line{LineError, fmt.Sprintf("(%d more lines omitted)", p.left)})
	}
	p.lines, p.left = nil, 0
	return lines
}

// Input queues text for execution.
func (p *Prompt) Input(text string) {
	if len(text) > inputBytesMax {
		p.add(LineError, fmt.Sprintf("input exceeds the limit of %d bytes", inputBytesMax))
		p.add(LineEnd, "")
		return
	}
	select {
	case p.inputs <- text:
	default:
		p.add(LineError, fmt.Sprintf("too many queued inputs (limit %d)", inputsMax))
		p.add(LineEnd, "")
	}
}

// Interrupt cancels the running input and stops all timers and watches.
func (p *Prompt) Interrupt() {
	p.mu.Lock()
	if p.interrupt != nil {
		p.interrupt()
	}
	p.mu.Unlock()
	p.ended.Go(func() { p.session.StopTimers(p.ctx) }) // fails only after Close
}

// Abandon is like Interrupt, but also drops queued input. It is called when a page stops
// polling. It outputs an explanation, in case the page was only suspended.
func (p *Prompt) Abandon() {
	p.mu.Lock()
	for len(p.inputs) > 0 {
		select {
		case <-p.inputs:
			p.lines = append(p.lines, Line{Kind: LineEnd})
		default:
		}
	}
	if p.interrupt != nil {
		p.interrupt()
	}
	p.mu.Unlock()
	if n, _ := p.session.StopTimers(p.ctx); n > 0 { // it fails only after Close
		p.add(LineError, "timers and watches were stopped because this page was inactive")
	}
}

// Refresh rereads the objects, for completion.
func (p *Prompt) Refresh(ctx context.Context) error { return p.session.Refresh(ctx) }

func (p *Prompt) run() {
	for {
		select {
		case text := <-p.inputs:
			ctx, cancel := context.WithCancel(p.ctx)
			p.mu.Lock()
			p.interrupt = cancel
			p.mu.Unlock()
			p.one(ctx, strings.TrimSpace(text))
			cancel()
		case <-p.ctx.Done():
			return
		}
	}
}

func (p *Prompt) one(ctx context.Context, text string) {
	var err error
	p.session.Allow(inputInstructions)
	name, asked := strings.CutPrefix(text, "?")
	name, source := strings.CutPrefix(name, "?")
	name = strings.TrimSpace(name)
	switch {
	case source:
		var found string
		if found, err = deploy.SourceOf(p.session.Description(), name); err == nil {
			p.add(LineOut, strings.TrimSpace(found))
		}
	case asked:
		err = p.session.Help(ctx, name)
	case text == ".stop":
		_, err = p.session.StopTimers(ctx)
	case len(text) > 1 && text[0] == '.' && text[1] >= 'a' && text[1] <= 'z':
		err = &clierr.UsageError{Text: "the only dot-command on this page is '.stop'; " + helpAdvice(p.session.Description())}
	default:
		err = p.session.Input(ctx, "input", 1, text)
	}
	if errors.Is(err, shell.ErrIncomplete) {
		p.add(LineMore, text)
		return
	}
	if err != nil {
		p.add(LineError, p.explain(err, text))
	}
	p.add(LineEnd, "")
}

// explain formats err with its source location and traceback.
func (p *Prompt) explain(err error, source string) string {
	text := luatext.ErrorText(err, false)
	if place := shell.PlaceOf(err, source, p.session.Description()); place != "" {
		text += "\n" + place
	}
	return text + luatext.TracebackLines(err)
}

// Deploy deploys a script in the background and reports the outcome as a Line. The name may be empty.
func (p *Prompt) Deploy(name, source string) {
	p.ended.Go(func() {
		report, err := deploy.Run(p.ctx, p.cluster, []command.Script{{Name: cmp.Or(name, NewScriptName(source)), Source: source}})
		if err != nil {
			shell.AdviseMigrating(p.ctx, err, p.cluster)
			p.add(LineRefused, luatext.ErrorText(err, false)+shell.DeployPlace(err))
			return
		}
		p.session.Refresh(p.ctx) // on failure, a later call refreshes the objects again
		p.add(LineDeployed, strings.Join(report, "\n"))
	})
}

// NewScriptName returns the name for a script that its user has not named: that of its first object.
func NewScriptName(source string) string { return cmp.Or(FirstObject(source), "new") + ".lua" }

// FirstObject returns the first object that a script defines or creates, or "".
func FirstObject(source string) string {
	words, _ := lint.WordsOf(source) // the deploy reports a syntax error
	return words.First
}

// helpAdvice says how to get help, with an object that exists as the example.
func helpAdvice(d *command.Description) string {
	if d == nil || len(d.Objects) == 0 {
		return "for help, type '?'"
	}
	return fmt.Sprintf("for help, type '?', or '?%s' for an object", d.Objects[0].Name)
}
