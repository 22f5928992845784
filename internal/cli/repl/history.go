package repl

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"github.com/chzyer/readline"

	"github.com/syncsh/syncsh/internal/cli/clierr"
)

const (
	// historyLinesMax is the number of inputs to keep.
	historyLinesMax = 10_000
	// historyBreak encodes a line break within an input in the history file, as in psql.
	historyBreak = "\x01"
)

// history records the user's inputs. Within a session, all of them can be recalled
// verbatim. Inputs that contain a secret are not written to the history file. Masking them
// would be unsafe: re-running a masked input would store the mask as the secret.
type history struct {
	rl    *readline.Instance
	cells *cells
	file  *os.File // nil if the file cannot be opened
	begun bool     // readline's history is not empty

	// mu guards the fields below, which readline's goroutine also uses.
	mu       sync.Mutex
	inputs   []string // oldest first
	browsing bool     // the last key was Up or Down
	prefix   string   // the search prefix; empty while readline steps through all inputs
	at       int      // index of the displayed input, or len(inputs) if only the prefix is displayed
	moved    bool     // h.at has changed since the last call to h.found
}

// newHistory loads the history file into readline, and trims it to historyLinesMax.
func newHistory(rl *readline.Instance, cells *cells) *history {
	h := &history{rl: rl, cells: cells, file: historyFile()}
	if h.file == nil {
		return h
	}
	text, _ := io.ReadAll(h.file) // an unreadable history is ignored
	lines := strings.SplitAfter(string(text), "\n")
	if more := len(lines) - historyLinesMax; more > 0 {
		lines = lines[more:]
		if h.file.Truncate(0) == nil {
			h.file.WriteString(strings.Join(lines, "")) // best effort
		}
	}
	for _, line := range lines {
		line = strings.ReplaceAll(strings.TrimSuffix(line, "\n"), historyBreak, "\n")
		h.save(line)
	}
	return h
}

// save adds an input to readline's history. It skips an empty first input, which readline
// would keep as the oldest entry.
func (h *history) save(input string) {
	if h.begun = h.begun || input != ""; h.begun {
		h.mu.Lock()
		if strings.TrimSpace(input) != "" {
			h.inputs = append(h.inputs[max(len(h.inputs)-historyLinesMax+1, 0):], input)
		}
		h.mu.Unlock()
		h.rl.SaveHistory(h.cells.stored(input)) // cannot fail: readline has no history file
	}
}

func (h *history) add(input string) {
	// Save an empty line first. Otherwise, readline would overwrite a recalled entry with
	// its edited version.
	h.save("") // an empty line is not added to the history
	h.save(input)
	if h.file != nil && strings.TrimSpace(input) != "" && !secret.MatchString(input) {
		line := strings.ReplaceAll(input, "\n", historyBreak) + "\n"
		h.file.WriteString(line) // best effort: a failure must not end the session
	}
}

// search is called for each key press. If the user has typed some text and presses Up or
// Down, search moves to the previous or next input with that prefix and returns true.
func (h *history) search(key rune, typed []rune) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	step := map[rune]int{readline.CharPrev: -1, readline.CharNext: 1}[key]
	if !h.browsing && step != 0 {
		h.prefix, h.at = strings.TrimLeft(h.cells.text(typed), " "), len(h.inputs)
	}
	if h.browsing = step != 0; !h.browsing || h.prefix == "" {
		return false
	}
	for i := h.at + step; i >= 0 && i <= len(h.inputs); i += step {
		if i == len(h.inputs) || (strings.HasPrefix(h.inputs[i], h.prefix) && h.inputs[i] != h.entry(h.at)) {
			h.at, h.moved = i, true
			break
		}
	}
	return true
}

func (h *history) entry(i int) string {
	if i == len(h.inputs) {
		return h.prefix
	}
	return h.inputs[i]
}

// found returns the line that h.search has just selected, if any.
func (h *history) found() (line string, ok bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	ok = h.moved
	h.moved = false
	if ok {
		line = h.cells.stored(h.entry(h.at))
	}
	return line, ok
}

const historyShown = 20

func dotHistory(_ context.Context, c *Console, arg string) error {
	if c.history == nil {
		return &clierr.UsageError{Text: ".history requires a terminal"}
	}
	inputs := c.history.inputs // no lock is needed: only this goroutine modifies the inputs
	if n, err := strconv.Atoi(cmp.Or(arg, strconv.Itoa(historyShown))); err == nil && n > 0 {
		inputs, arg = inputs[max(len(inputs)-n, 0):], ""
	}
	for _, input := range inputs {
		if strings.Contains(input, arg) {
			fmt.Fprintln(c.out, input)
		}
	}
	return nil
}

// historyFile opens or creates the history file. It returns nil on failure.
func historyFile() *os.File {
	dir := os.Getenv("XDG_STATE_HOME")
	if dir == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return nil
		}
		dir = filepath.Join(home, ".local", "state")
	}
	dir = filepath.Join(dir, "syncsh")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil
	}
	f, err := os.OpenFile(filepath.Join(dir, "history"), os.O_CREATE|os.O_APPEND|os.O_RDWR, 0o600)
	if err != nil {
		return nil
	}
	return f
}
