package luafsm

const (
	// cheapStepsMax is the cost, in instructions, up to which a live query counts as cheap.
	// That is about a quarter of a millisecond.
	cheapStepsMax = 20_000
	// turnSteps is the cost after which a user's turn ends. That is about a millisecond.
	turnSteps = 80_000
	// runSteps is the fixed cost of running a query, and resultBytesPerStep the size of a result
	// that costs one more instruction.
	runSteps, resultBytesPerStep = 200, 8
)

// A runClass says what a live query cost when it last ran.
type runClass uint8

const (
	classUnknown runClass = iota
	classCheap
	classExpensive
	classes
)

// A runQueue holds the live queries that are waiting to run. Each class has its own queue,
// and the classes get equal shares of the instructions. So however many expensive queries
// are waiting, they delay a cheap one by about one run. Within a class users take turns, so
// however many queries one of them has waiting, they delay another's by about one turn.
type runQueue struct {
	waiting [classes][]*userRuns // in turn order; none is empty
	users   map[userClass]*userRuns
	spent   [classes]int64
	served  *userRuns // by the last pop
}

type userClass struct {
	caller string
	class  runClass
}

// userRuns lists the runs of one class that wait for a user's turns.
type userRuns struct {
	userClass
	runs  []*liveRun // oldest first; includes those that have moved to another user
	spent int        // in the current turn
}

// A runPlace says where a run is queued.
type runPlace struct {
	user  *userRuns // nil unless the run is queued
	ahead int       // how many of that user's runs were before it
}

// push makes r wait for the turns of whichever of the subscribers has the fewest runs waiting, so
// that sharing a run with a busy user delays nobody. If r is queued, it moves only to advance.
func (q *runQueue) push(r *liveRun, subscribers []*Subscription) {
	key, ahead := q.leastBusy(r.class, subscribers)
	if r.place.user != nil && r.place.ahead <= ahead {
		return
	}
	u := q.users[key]
	if u == nil {
		u = &userRuns{userClass: key}
		q.users[key] = u
		q.waiting[r.class] = append(q.waiting[r.class], u)
	}
	if r.place.user != u {
		r.place = runPlace{u, ahead}
		u.runs = append(u.runs, r)
	}
}

// leastBusy returns the subscriber with the fewest waiting runs of a class, and their number.
func (q *runQueue) leastBusy(class runClass, subscribers []*Subscription) (best userClass, fewest int) {
	for i, s := range subscribers {
		key := userClass{s.caller, class}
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

func (q *runQueue) empty() bool { return len(q.users) == 0 }

// pop removes the next run of the class that has spent least. It returns nil in place of a run that
// has moved. The queue must not be empty.
func (q *runQueue) pop() *liveRun {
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
	if u := (*users)[0]; u.spent >= turnSteps {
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
	r.place = runPlace{}
	return r
}

// shift removes and returns the first element of a queue.
func shift[T any](queue *[]*T) *T {
	first := (*queue)[0]
	(*queue)[0] = nil
	*queue = (*queue)[1:]
	return first
}

// charge records the cost of the run from the last pop.
func (q *runQueue) charge(r *liveRun, steps int) {
	q.spent[r.class] += int64(runSteps + steps)
	q.served.spent += runSteps + steps
	r.class = classCheap
	if steps > cheapStepsMax {
		r.class = classExpensive
	}
}
