// Package runqueue decides which live query runs next.
package runqueue

const (
	// CheapStepsMax is the cost, in instructions, up to which a live query counts as cheap.
	// That is about a quarter of a millisecond.
	CheapStepsMax = 20_000
	// TurnSteps is the cost after which a user's turn ends. That is about a millisecond.
	TurnSteps = 80_000
	// runSteps is the fixed cost of running a query.
	runSteps = 200
)

// A runClass says what a live query cost when it last ran.
type runClass uint8

const (
	classUnknown runClass = iota
	classCheap
	classExpensive
	classes
)

// A Queue holds the live queries that are waiting to run. Each class has its own queue,
// and the classes get equal shares of the instructions. So however many expensive queries
// are waiting, they delay a cheap one by about one run. Within a class users take turns, so
// however many queries one of them has waiting, they delay another's by about one turn.
type Queue[Q any] struct {
	waiting [classes][]*userRuns[Q] // in turn order; none is empty
	users   map[userClass]*userRuns[Q]
	spent   [classes]int64
	served  *userRuns[Q] // by the last Pop
}

// A Run is what a Queue knows about a live query.
type Run[Q any] struct {
	Query *Q
	class runClass
	place runPlace[Q]
}

// Queued reports whether r is waiting.
func (r *Run[Q]) Queued() bool { return r.place.user != nil }

// CostsLike assumes that r will cost what another run did.
func (r *Run[Q]) CostsLike(other *Run[Q]) { r.class = other.class }

// Subscribers lists the users who wait for a run.
type Subscribers interface {
	Len() int
	Caller(i int) string
}

// New returns an empty queue.
func New[Q any]() *Queue[Q] { return &Queue[Q]{users: map[userClass]*userRuns[Q]{}} }

type userClass struct {
	caller string
	class  runClass
}

// userRuns lists the runs of one class that wait for a user's turns.
type userRuns[Q any] struct {
	userClass
	runs  []*Run[Q] // oldest first; includes those that have moved to another user
	spent int       // in the current turn
}

// A runPlace says where a run is queued.
type runPlace[Q any] struct {
	user  *userRuns[Q] // nil unless the run is queued
	ahead int          // how many of that user's runs were before it
}

// Push makes r wait for the turns of whichever of the subscribers has the fewest runs waiting, so
// that sharing a run with a busy user delays nobody. If r is queued, it moves only to advance.
func (q *Queue[Q]) Push(r *Run[Q], subscribers Subscribers) {
	key, ahead := q.leastBusy(r.class, subscribers)
	if r.place.user != nil && r.place.ahead <= ahead {
		return
	}
	u := q.users[key]
	if u == nil {
		u = &userRuns[Q]{userClass: key}
		q.users[key] = u
		q.waiting[r.class] = append(q.waiting[r.class], u)
	}
	if r.place.user != u {
		r.place = runPlace[Q]{u, ahead}
		u.runs = append(u.runs, r)
	}
}

// leastBusy returns the subscriber with the fewest waiting runs of a class, and their number.
func (q *Queue[Q]) leastBusy(class runClass, subscribers Subscribers) (best userClass, fewest int) {
	for i := range subscribers.Len() {
		key := userClass{subscribers.Caller(i), class}
		u := q.users[key]
		if u == nil {
			return key, 0
		}
		if i == 0 || len(u.runs) < fewest {
			best, fewest = key, len(u.runs)
		}
	}
	return best, fewest
}

// Empty reports whether no run is waiting.
func (q *Queue[Q]) Empty() bool { return len(q.users) == 0 }

// Pop removes the next run of the class that has spent least, and returns its query. It returns nil in place
// of a run that has moved. The queue must not be empty.
func (q *Queue[Q]) Pop() *Q {
	next := classes
	for class := range classes {
		if len(q.waiting[class]) > 0 && (next == classes || q.spent[class] < q.spent[next]) {
			next = class
		}
	}
	for class := range classes { // a class saves no credit while it has nothing to run
		q.spent[class] = max(q.spent[class], q.spent[next])
	}
	users := &q.waiting[next]
	if u := (*users)[0]; u.spent >= TurnSteps {
		u.spent = 0
		shift(users)
		*users = append(*users, u)
	}
	u := (*users)[0]
	q.served = u
	r := shift(&u.runs)
	if len(u.runs) == 0 {
		shift(users)
		delete(q.users, u.userClass)
	}
	if r.place.user != u {
		return nil
	}
	r.place = runPlace[Q]{}
	return r.Query
}

// shift removes and returns the first element of a queue.
func shift[T any](queue *[]*T) *T {
	first := (*queue)[0]
	(*queue)[0] = nil
	*queue = (*queue)[1:]
	return first
}

// Charge records the cost of the run from the last Pop.
func (q *Queue[Q]) Charge(r *Run[Q], steps int) {
	q.spent[r.class] += int64(runSteps + steps)
	q.served.spent += runSteps + steps
	r.class = classCheap
	if steps > CheapStepsMax {
		r.class = classExpensive
	}
}
