package luafsm

// Results collects a batch's results. The encoded command.Result of the command at position
// i is Buf[Ends[i-1]:Ends[i]].
//
// An entry's results may be thousands of times as large as the entry. A caller that applies
// untrusted entries should set Each, so that only one result is buffered at a time.
type Results struct {
	Buf  []byte
	Ends []int
	// Each, if not nil, receives each result as soon as its command ends, and Buf and Ends
	// stay empty. result is valid only during the call.
	Each func(i int, result []byte)
}

// resultKeepBytes is the largest buffer that is kept for reuse after a call to Each.
const resultKeepBytes = 1 << 20

// end records the result at position i; b is Buf with that result appended.
func (r *Results) end(i int, b []byte) {
	if r.Each == nil {
		r.Buf, r.Ends = b, append(r.Ends, len(b))
		return
	}
	r.Each(i, b)
	r.Buf = b[:0]
	if cap(b) > resultKeepBytes {
		r.Buf = nil
	}
}

// Reset empties r and keeps its memory.
func (r *Results) Reset() { r.Buf, r.Ends = r.Buf[:0], r.Ends[:0] }

// Len returns the number of results.
func (r *Results) Len() int { return len(r.Ends) }

// At returns the ith encoded result.
func (r *Results) At(i int) []byte {
	start := 0
	if i > 0 {
		start = r.Ends[i-1]
	}
	return r.Buf[start:r.Ends[i]]
}
