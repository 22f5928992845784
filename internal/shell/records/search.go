package records

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/luastd"
	"github.com/syncsh/syncsh/internal/shell/luatext"
)

// Criteria choose and order the entries of a table. Filter and Sort are Lua expressions over a record's
// fields, KEY and VALUE. They can reach nothing else, so they need not be trusted. Either may be empty.
type Criteria struct {
	Filter     string
	Sort       string
	Descending bool
	Times      Times // optional
}

// A Search finds the entries that meet Criteria, for the console and for .table. One goroutine adds the
// entries, and any may call Result.
type Search struct {
	// ReadsFields makes Scan fill in Match.Fields. It must be set before.
	ReadsFields bool

	clauses         Clauses
	filter, groupBy *recordExpr   // nil if there is none
	sort            []*recordExpr // for each of clauses.order, unless that is for the groups
	bytesMax        int

	mu     sync.Mutex
	result SearchResult // its Matches are in order only after trim
	limit  int          // the matches to keep; 0 for all
	bytes  int          // of the matches
	worst  *Match       // the last match, once limit is reached
	groups groups
	// hasUnread is set if an entry could not be searched. That entry may have any field.
	hasUnread bool
}

// A Match is an entry that a Search has found.
type Match struct {
	command.Entry         // its Value is nil if it is a table that is larger than a page
	Size          int     // the entries of such a table
	Fields        []Field // see Outline and Search.ReadsFields

	order []lua.LValue // the value of each sort key
}

// A SearchResult is what a Search has found so far.
type SearchResult struct {
	Matches  []*Match // the first matches, in order
	Matched  int      // all matches
	Searched int
	// Failed counts the entries for which an expression failed. They are no matches.
	Failed     int
	FirstError string
	// Absent lists the fields that the criteria name, but no entry had.
	Absent []string
}

// NewSearch returns a search that keeps the first limit matches, or fewer if they exceed bytesMax. A limit
// of 0 keeps all. It stops when ctx is done.
func NewSearch(ctx context.Context, c Criteria, limit, bytesMax int) (*Search, error) {
	asked := Clauses{filter: c.Filter, times: c.Times}
	if c.Sort != "" {
		asked.order = []sortKey{{c.Sort, c.Descending}}
	}
	return NewClauseSearch(ctx, asked, limit, bytesMax)
}

// NewClauseSearch is like NewSearch, for the clauses of .table.
func NewClauseSearch(ctx context.Context, c Clauses, limit, bytesMax int) (s *Search, err error) {
	s = &Search{clauses: c, limit: limit, bytesMax: bytesMax, groups: groups{positions: map[string]int{}}}
	if c.filter != "" {
		if s.filter, err = compileRecordExpr(ctx, "filter", c.filter, c); err != nil {
			return nil, err
		}
	}
	if c.GroupBy != "" {
		if _, isConstant := luatext.ConstantKey(c.GroupBy); isConstant {
			return nil, clierr.Usagef("a constant gives no groups; count by %s[%s]", ValueHeading, c.GroupBy)
		}
		if s.groupBy, err = compileRecordExpr(ctx, "grouping", c.GroupBy, c); err != nil {
			return nil, err
		}
		return s, c.checkGroupOrder()
	}
	for _, key := range c.order {
		if _, isConstant := luatext.ConstantKey(key.source); isConstant {
			return nil, clierr.Usagef("a constant gives no order; sort by %s[%s]", ValueHeading, key.source)
		}
		e, err := compileRecordExpr(ctx, "order", key.source, c)
		if err != nil {
			return nil, err
		}
		s.sort = append(s.sort, e)
	}
	return s, nil
}

// IsSatisfied reports whether a limit is reached that no later entry can affect. Only the goroutine that
// adds entries may call it without s.mu.
func (s *Search) IsSatisfied() bool {
	takesFirst := s.clauses.Limit > 0 && s.sort == nil && !s.clauses.Counts
	return takesFirst && s.result.Matched >= s.clauses.Limit
}

func (s *Search) expressions() []*recordExpr {
	return slices.DeleteFunc(append([]*recordExpr{s.filter, s.groupBy}, s.sort...), func(e *recordExpr) bool { return e == nil })
}

// NamesFields reports whether an expression names a field of the records.
func (s *Search) NamesFields() bool {
	return slices.ContainsFunc(s.expressions(), func(e *recordExpr) bool { return len(e.fields) > 0 })
}

// Add searches an entry that the client holds.
func (s *Search) Add(ctx context.Context, key, value lua.LValue) {
	e := command.Entry{Key: luatext.EncodeKey(key)}
	var err error
	if e.Value, err = (luatext.Encoder{AnyTable: true, Guard: luatext.TextGuard(ctx, value)}).Value(nil, value, ValueHeading, 0); err != nil {
		s.fail(e.Key, err)
		return
	}
	s.add(Match{Entry: e}, e.Value)
}

// add keeps m if the record meets the criteria, and reports whether it did.
func (s *Search) add(m Match, record []byte) (kept bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	matches, err := s.evaluate(&m, record)
	s.count(m.Key, matches, err)
	if !matches || !s.wants(&m) {
		return false
	}
	s.keep(&m)
	return true
}

// wants reports whether a match may be among the first.
func (s *Search) wants(m *Match) bool {
	return !s.clauses.Counts && (s.worst == nil || s.compare(m, s.worst) < 0)
}

func (s *Search) keep(m *Match) {
	kept := &Match{Key: bytes.Clone(m.Key), Value: bytes.Clone(m.Value), Size: m.Size, Fields: m.Fields, order: m.order} // or it would retain its page
	s.result.Matches = append(s.result.Matches, kept)
	s.bytes += kept.bytes()
	if s.limit > 0 && (len(s.result.Matches) >= 2*s.limit || s.bytes/2 >= s.bytesMax) {
		s.trim()
	}
}

// evaluate reports whether a record passes the filter, and if so sets m.order or counts it in its group.
func (s *Search) evaluate(m *Match, record []byte) (matches bool, err error) {
	if s.filter != nil {
		if v, err := s.filter.evaluate(m.Key, record); err != nil || !lua.LVAsBool(v) {
			return false, err
		}
	}
	if s.groupBy != nil {
		v, err := s.groupBy.evaluate(m.Key, record)
		if err == nil {
			err = s.groups.add(v)
		}
		return err == nil, err
	}
	for _, e := range s.sort {
		v, err := e.evaluate(m.Key, record)
		if err != nil {
			return false, err
		}
		m.order = append(m.order, sortable(v))
	}
	return true, nil
}

// sortable returns v, or nil if it has no order, like a table.
func sortable(v lua.LValue) lua.LValue {
	switch v.(type) {
	case lua.LBool, lua.LNumber, lua.LString:
		return v
	}
	return lua.LNil
}

// fail counts an entry that can't be searched.
func (s *Search) fail(key []byte, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hasUnread = true
	s.count(key, false, err)
}

func (s *Search) count(key []byte, matches bool, err error) {
	s.result.Searched++
	if matches {
		s.result.Matched++
	}
	if err == nil {
		return
	}
	if s.result.Failed++; s.result.Failed == 1 {
		text, _ := luatext.ValueText(key, luatext.ExplainTextMax)
		s.result.FirstError = fmt.Sprintf("at key %s: %v", luatext.Harmless(text), err)
	}
}

func (m *Match) bytes() int {
	n := len(m.Key) + len(m.Value) + fieldBytes(m.Fields)
	for _, v := range m.order {
		text, _ := v.(lua.LString)
		n += len(text)
	}
	return n
}

func (s *Search) compare(a, b *Match) int {
	for i := range s.sort {
		if n := s.clauses.order[i].compare(a.order[i], b.order[i]); n != 0 {
			return n
		}
	}
	return 0
}

// compare orders values as keys are. Nil comes last in either direction.
func (k sortKey) compare(a, b lua.LValue) int {
	switch {
	case a == lua.LNil || b == lua.LNil:
		return luastd.CompareKeys(b, a) // which puts nil first
	case k.descending:
		return luastd.CompareKeys(b, a)
	}
	return luastd.CompareKeys(a, b)
}

// trim sorts the matches, and drops those beyond the limits. Equal ones stay in the order of the table.
func (s *Search) trim() {
	matches := s.result.Matches
	slices.SortStableFunc(matches, s.compare)
	if s.limit == 0 {
		return
	}
	for len(matches) > s.limit || (len(matches) > 1 && s.bytes > s.bytesMax) {
		last := len(matches) - 1
		s.bytes -= matches[last].bytes()
		matches = slices.Delete(matches, last, last+1)
		s.limit = min(s.limit, last) // a later match must not take the place of a better one that was dropped
		s.worst = matches[last-1]
	}
	s.result.Matches = matches
}

// Result returns what has been found so far.
func (s *Search) Result() SearchResult {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.trim()
	result := s.result
	result.Matches = slices.Clone(result.Matches)
	if s.IsSatisfied() || s.hasUnread { // an entry that was not read may have any field
		return result
	}
	for _, e := range s.expressions() {
		evaluated := result.Matched > 0 || (e == s.filter && result.Searched > 0)
		for _, f := range e.fields {
			if evaluated && !f.found && !slices.Contains(result.Absent, f.name) {
				result.Absent = append(result.Absent, f.name)
			}
		}
	}
	return result
}

// Warnings returns the reasons why a result may lack what the user is looking for.
func (r SearchResult) Warnings() (lines []string) {
	if r.Failed > 0 {
		lines = append(lines, fmt.Sprintf("left out %s for which the expression failed, first %s", tty.Count(r.Failed, "row"), r.FirstError))
	}
	for _, name := range r.Absent {
		lines = append(lines, "no row has the field "+luatext.Harmless(luatext.KeyText(lua.LString(name))))
	}
	return lines
}
