package page

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/syncsh/syncsh/internal/cli/scan"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/shell/records"
	"github.com/syncsh/syncsh/internal/wire"
)

// A search counts all matches, but keeps only the first ones.
const (
	matchesMax      = 1000
	matchesBytesMax = 8 << 20
)

// searchWait is how long the first response waits for the result, so that a short search shows no progress.
const searchWait = 100 * time.Millisecond

// interruptionsMax limits how often a search starts over after losing its node, or the version that it reads.
const interruptionsMax = 3

// searchQuery selects one page of the matches in a table.
type searchQuery struct {
	location
	Filter     string `json:"filter"`
	Sort       string `json:"sort"`
	Descending bool   `json:"descending"`
	Zone       string `json:"zone"` // in which the page shows times, such as Europe/Oslo
	// Run identifies the search. The page changes it to start another one.
	Run  int `json:"run"`
	Page int `json:"page"` // from 0
}

// matches is one page of what a search has found so far.
type matches struct {
	grid
	Index    uint64 `json:"index"` // log index of the state that is searched
	Size     int    `json:"size"`  // entries in the whole table
	Searched int    `json:"searched"`
	Matched  int    `json:"matched"`
	Failed   int    `json:"failed"` // entries that could not be searched
	Began    int64  `json:"began"`  // in Unix milliseconds
	Kept     int    `json:"kept"`   // matches on all pages
	Skip     int    `json:"skip"`   // matches on earlier pages
	PerPage  int    `json:"perPage"`
	Running  bool   `json:"running"`
	// Warnings says why there may be more matches, unless the user has stopped the search.
	Warnings []string `json:"warnings"`
}

// A search reads one version of a table in the background.
type search struct {
	*records.Search
	run   int
	sort  string
	path  command.Path
	index uint64
	size  int
	began time.Time
	done  chan struct{}
	// These fields are set before done is closed.
	err     error
	stopped bool

	wasLive       bool // when it began
	interruptions int  // of the earlier attempts at this run
}

// needsRepeat reports whether another attempt, at a live node, would give a better result.
func (s *search) needsRepeat() bool {
	select {
	case <-s.done:
		return !s.stopped && (!s.wasLive || (s.isInterrupted() && s.interruptions < interruptionsMax))
	default:
		return !s.wasLive
	}
}

// isInterrupted reports whether the search has ended through no fault of its own.
func (s *search) isInterrupted() bool {
	select {
	case <-s.done:
		return isOutage(s.err) || errors.Is(s.err, scan.ErrLost)
	default:
		return false
	}
}

// search returns the matches of the tab's search. It starts that if it is new, or if it has suffered from
// an outage that is now over.
func (c *Console) search(ctx context.Context, p *tab, q searchQuery, isLive bool) (matches, error) {
	p.searchMu.Lock()
	defer p.searchMu.Unlock()
	if p.search != nil && q.Run < p.search.run {
		return matches{}, errors.New("a later search has begun") // the page ignores this response
	}
	isNew := p.search == nil || q.Run > p.search.run
	if isNew || (isLive && p.search.needsRepeat()) {
		interruptions := 0
		if !isNew && p.search.isInterrupted() {
			interruptions = p.search.interruptions + 1
		}
		p.search = nil
		times, err := c.timesOf(ctx, q)
		if err != nil {
			return matches{}, err
		}
		started, err := c.startSearch(p.beginJob(), q, times)
		if err != nil {
			return matches{}, err
		}
		started.wasLive = isLive
		started.interruptions = interruptions
		p.search = started
		select {
		case <-started.done:
		case <-time.After(searchWait):
		}
	}
	out := p.search.page(q.Page)
	out.Running = out.Running || (isLive && p.search.needsRepeat()) // it was interrupted just now
	if _, err := c.presentBuiltIn(ctx, q.Object, p.search.path, &out.grid); err != nil {
		return matches{}, err
	}
	return out, c.addExpiries(ctx, q.Object, p.search.path, out.Rows)
}

func (c *Console) startSearch(ctx context.Context, q searchQuery, times records.Times) (s *search, err error) {
	s = &search{run: q.Run, sort: q.Sort, began: time.Now(), done: make(chan struct{})}
	if s.path, err = q.keys(); err != nil {
		return nil, err
	}
	criteria := records.Criteria{Filter: q.Filter, Sort: q.Sort, Descending: q.Descending, Times: times}
	if s.Search, err = records.NewSearch(ctx, criteria, matchesMax, matchesBytesMax); err != nil {
		return nil, err
	}
	s.ReadsFields = len(s.path) > 0 // an object's own fields are not shown as records
	cursor := c.staleSource(ctx).Open(q.Object)
	first, err := cursor.Page(scan.All(s.path))
	if err != nil {
		return nil, err
	}
	if first.Scalar != nil {
		return nil, errors.New("only a table can be filtered or sorted")
	}
	s.index = cursor.Index()
	s.size = first.Size
	go func() {
		defer close(s.done)
		defer cursor.Close()
		err := s.Scan(ctx, cursor, s.path, first)
		s.stopped = ctx.Err() != nil
		if !s.stopped {
			s.err = err
		}
	}()
	return s, nil
}

// staleSource reads pages from the connected node, and so works without a quorum.
func (c *Console) staleSource(ctx context.Context) scan.Source {
	return scan.Source{
		Query: func(query []byte, continues bool) (command.Result, error) {
			if continues { // it has the index of the first page
				return c.client.Exec(ctx, wire.OpQuery, wire.Stale, query)
			}
			return c.timeline.query(ctx, query)
		},
		Post: func(query []byte) { c.client.Do(wire.OpQuery, wire.Stale, 0, query, func(command.Result, error) {}) },
	}
}

// page returns the nth page of the matches, or else the last.
func (s *search) page(n int) matches {
	out := matches{Index: s.index, Size: s.size, Began: s.began.UnixMilli(), PerPage: rowsPerPage}
	var failure []string
	select {
	case <-s.done:
		if s.err != nil {
			failure = append(failure, "the search is incomplete: "+asOutage(s.err).Error())
		}
	default:
		out.Running = true
	}
	result := s.Result()
	if result.Searched < s.size { // a later row may have the field
		result.Absent = nil
	}
	out.Searched = result.Searched
	out.Matched = result.Matched
	out.Failed = result.Failed
	out.Kept = len(result.Matches)
	out.Warnings = harmless(slices.Concat(failure, result.Warnings()))
	out.Skip = min(max(n, 0), max(out.Kept-1, 0)/rowsPerPage) * rowsPerPage
	var entries []entry
	for _, m := range result.Matches[out.Skip:min(out.Skip+rowsPerPage, out.Kept)] {
		entries = append(entries, entry{m.Entry, m.Size, m.Fields})
	}
	out.grid = gridOf(entries, len(s.path) > 0, s.sort)
	return out
}
