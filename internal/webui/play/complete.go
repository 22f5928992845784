package play

import (
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/shell"
)

// A Hint holds the help and completions for partially typed input.
type Hint struct {
	Text string   `json:"text"` // signature and summary of the enclosing call
	Word string   `json:"word"` // the word before the cursor
	More []string `json:"more"` // completions of Word
}

// moreMax limits the number of completions.
const moreMax = 50

// Hint returns a hint for the text before the cursor. In a simulation, it may block until
// virtual time advances.
func (p *Prompt) Hint(before string) Hint {
	before = before[max(len(before)-inputBytesMax, 0):]
	word, candidates := shell.Completer{Session: p.session, Cluster: p.cluster}.Candidates(before)
	slices.Sort(candidates)
	h := Hint{Text: shell.Hint(p.session.Description(), before), Word: word, More: []string{}}
	for _, c := range slices.Compact(candidates) {
		if strings.HasPrefix(c, word) && c != word && len(h.More) < moreMax {
			h.More = append(h.More, c)
		}
	}
	return h
}
