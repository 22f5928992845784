package page

// A queue has no state for the failed jobs that wait for a retry, and no method that counts them. So the console reads its tables.

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/syncsh/syncsh/internal/builtin/queue"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

// delayedQueriesMax limits the search for marks, which a page repeats every second. It begins with the jobs that are
// due first.
const delayedQueriesMax = 8

// retries is what a queue's state shows of the jobs that wait for a retry.
type retries struct {
	isKnown     bool     // the queue has such jobs, and the login may read its state
	unkeyed     int      // the number of those without a key
	keyed       []string // the places of the others, in order
	mayHaveMore bool     // not all delayed jobs were examined
}

func (r retries) count() float64 { return float64(r.unkeyed + len(r.keyed)) }

func (r queueReader) findRetries(ctx context.Context) (found retries, err error) {
	if _, ok := r.method("retry_now"); !ok {
		return found, nil
	}
	if found.isKnown, _ = r.console.mayRead(ctx, r.queue); !found.isKnown { // without a leader, the jobs are still shown
		return found, nil
	}
	table := func(name string) *tableReader {
		return r.console.tableReader(r.queue.Name, command.Path{codec.AppendString(nil, name)})
	}
	head, err := table(queue.RetriesTable).query(ctx, command.PageQuery{})
	if err != nil {
		return found, err
	}
	found.unkeyed = head.Size

	later := table(queue.DelayedTable)
	q := command.PageQuery{Order: command.Ascending, Entries: queryBytes, After: true, Omit: []string{queue.JobValue}}
	for range delayedQueriesMax {
		page, err := later.query(ctx, q)
		if err != nil {
			return found, err
		}
		for _, e := range page.Entries {
			if place := stringOf(e.Key); queue.WaitsForRetry(stateDelayed, place) {
				found.keyed = append(found.keyed, place)
			}
			q.Key = e.Key
		}
		found.mayHaveMore = page.More
		if !page.More || time.Now().After(later.enough) {
			break
		}
	}
	return found, nil
}

// pageOfRetries lists the jobs after a place, in the order of their retries. Places of both kinds begin with that time.
func (r queueReader) pageOfRetries(ctx context.Context, found retries, after string) (jobs []job, more bool, err error) {
	jobs, more, err = r.page(ctx, stateReserved, codec.AppendString(nil, after))
	if err != nil {
		return nil, false, err
	}
	places := slices.DeleteFunc(slices.Clone(found.keyed), func(place string) bool {
		return place <= after || (more && len(jobs) > 0 && place > stringOf(jobs[len(jobs)-1].place))
	})
	keyed, err := r.delayedAt(ctx, places[:min(len(places), rowsPerPage)])
	if err != nil {
		return nil, false, err
	}
	more = more || len(jobs)+len(places) > rowsPerPage
	jobs = append(jobs, keyed...)
	slices.SortFunc(jobs, func(a, b job) int { return strings.Compare(stringOf(a.place), stringOf(b.place)) })
	return jobs[:min(len(jobs), rowsPerPage)], more, nil
}

// delayedAt returns the delayed jobs that are still at the given marked places.
func (r queueReader) delayedAt(ctx context.Context, places []string) ([]job, error) {
	method := "list"
	if r.mayUse(ctx, "details") {
		method = "details"
	}
	jobs := make([]job, len(places))
	errs := make([]error, len(places))
	var reads sync.WaitGroup
	for i, place := range places {
		reads.Go(func() {
			justBefore := codec.AppendString(nil, strings.TrimSuffix(place, queue.RetryMark))
			var results [][]byte
			if results, errs[i] = r.query(ctx, method, codec.AppendString(nil, stateDelayed), codec.AppendInt(nil, 1), justBefore); errs[i] != nil {
				return
			}
			for _, encoded := range elementsOf(results[0]) {
				if j := jobOf(fieldsOf(encoded)); stringOf(j.place) == place {
					jobs[i] = j
				}
			}
		})
	}
	reads.Wait()
	return slices.DeleteFunc(jobs, func(j job) bool { return j.place == nil }), cmp.Or(errs...)
}
