package luafsm

const (
	// cheapStepsMax is the cost, in instructions, up to which a live query counts as cheap.
	// That is about a quarter of a millisecond.
	cheapStepsMax = 20_000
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
// are waiting, they delay a cheap one by about one run.
type runQueue struct {
	waiting [classes][]*liveRun // oldest first
	spent   [classes]int64
}

func (q *runQueue) push(r *liveRun) { q.waiting[r.class] = append(q.waiting[r.class], r) }

func (q *runQueue) empty() bool {
	for _, list := range q.waiting {
		if len(list) > 0 {
			return false
		}
	}
	return true
}

// pop removes the oldest run of the class that has spent least. The queue must not be empty.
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
	list := q.waiting[next]
	r := list[0]
	list[0], q.waiting[next] = nil, list[1:]
	return r
}

// charge records the cost of a run.
func (q *runQueue) charge(r *liveRun, steps int) {
	q.spent[r.class] += int64(runSteps + steps)
	if r.class = classCheap; steps > cheapStepsMax {
		r.class = classExpensive
	}
}
