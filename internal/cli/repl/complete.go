package repl

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/lua/luatoken"
	"github.com/syncsh/syncsh/internal/shell"
)

// completeMax bounds the number of completions that the Tab key offers.
const completeMax = 200

// complete returns the possible endings of the word before the cursor, and the word itself.
// A query may name its tables in the text after the cursor.
func (c *Console) complete(before, after string) (out [][]rune, word string) {
	var candidates []string
	if c.inSQL(before + after) {
		word, candidates = c.sqlCandidates(before, after)
	} else {
		word, candidates = c.candidates(before)
	}
	slices.Sort(candidates)
	for _, cand := range slices.Compact(candidates) {
		if strings.HasPrefix(cand, word) && cand != word && len(out) < completeMax {
			out = append(out, []rune(cand[len(word):]))
		}
	}
	return out, word
}

func (c *Console) candidates(before string) (word string, out []string) {
	if trimmed := strings.TrimLeft(before, " "); len(c.pending) == 0 && strings.HasPrefix(trimmed, ".") {
		return c.dotCandidates(trimmed)
	}
	return shell.Completer{Session: c.Session, Cluster: c.node}.Candidates(c.openText() + before)
}

// openText returns the string or long comment that the pending lines leave open, or "".
func (c *Console) openText() (text string) {
	for _, token := range luatoken.All(strings.Join(c.pending, "\n") + "\n") {
		text = ""
		if token.Open {
			text = token.Text
		}
	}
	return text
}

func (c *Console) dotCandidates(text string) (word string, out []string) {
	name, arg, hasArg := strings.Cut(text, " ")
	if !hasArg {
		for _, d := range c.dots {
			out = append(out, d.Name)
		}
		return text, out
	}
	switch d, _ := dotNamed(c.dots, name); d.Args {
	case "on|off":
		return arg, []string{"on", "off"}
	case "[OBJECT]|new", "[OBJECT]", "OBJECT":
		return arg, c.Session.Description().ObjectNames()
	case "NODE", "[NODE]":
		ctx, cancel := context.WithTimeout(context.Background(), shell.CompleteTimeout)
		defer cancel()
		if s, err := c.node.NodeStatus(ctx); err == nil {
			for _, m := range s.Members {
				out = append(out, m.Name)
			}
		}
		return arg, out
	case "FILE":
		files, _ := filepath.Glob(arg + "*")
		return arg, files
	case "EXPR [FIELD...]":
		return shell.Completer{Session: c.Session, Cluster: c.node}.TableCandidates(arg)
	case "CALL", "INDEX|CALL", "EXPR", "[PERIOD] EXPR":
		return c.candidates("return " + arg)
	}
	return arg, nil
}
