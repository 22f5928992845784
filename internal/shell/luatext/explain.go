package luatext

import (
	"fmt"
	"strings"
	"time"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

// ExplainTextMax bounds the length of a value in .explain output; JSON is not truncated.
const ExplainTextMax = 200

// An Explanation is the outcome of a dry run, both as JSON and as lines of text.
type (
	Explanation struct {
		Index     uint64            `json:"index"`
		ClockMs   int64             `json:"clock_ms"`
		Results   []any             `json:"results,omitempty"`
		Error     *failureJSON      `json:"error,omitempty"`
		Steps     uint64            `json:"steps"`
		StepsMax  uint64            `json:"steps_max"`
		Bytes     uint64            `json:"bytes"`
		BytesMax  uint64            `json:"bytes_max"`
		Changes   []explainedChange `json:"changes"`
		LeftOut   uint64            `json:"changes_left_out"`
		Events    []emittedJSON     `json:"events"`
		Timers    []timerJSON       `json:"timers"`
		Cancelled uint64            `json:"timers_cancelled"`
		Prints    []string          `json:"prints,omitempty"`

		sections []section
	}
	failureJSON struct {
		Code      string `json:"code"`
		Message   string `json:"message"`
		Traceback string `json:"traceback,omitempty"`
	}
	emittedJSON struct {
		Object string `json:"object"`
		Topic  string `json:"topic"`
		Values []any  `json:"values"`
	}
	timerJSON struct {
		ID     uint64 `json:"id"`
		Object string `json:"object"`
		Method string `json:"method"`
		Args   []any  `json:"args"`
		DueMs  int64  `json:"due_ms"`
	}
)

const (
	changesLabel   = "changes"
	NothingChanged = "nothing was changed"
	tooLargeToShow = "(too large to show)"
)

// A section holds the lines of an explanation that have the same label.
type section struct {
	label     string
	labelOnce bool // only the first line shows it
	lines     []string
}

// format returns lines with the section's label.
func (s section) format(lines []string) (out []string) {
	label := s.label
	for _, line := range lines {
		out = append(out, labelled(label, line))
		if s.labelOnce {
			label = ""
		}
	}
	return out
}

func labelled(label, text string) string { return fmt.Sprintf("%-9s%s", label, text) }

func (x *Explanation) line(label, format string, args ...any) {
	if len(x.sections) == 0 || x.sections[len(x.sections)-1].label != label {
		x.sections = append(x.sections, section{label: label, labelOnce: label == changesLabel})
	}
	last := &x.sections[len(x.sections)-1]
	last.lines = append(last.lines, fmt.Sprintf(format, args...))
}

// DecodeExplanation decodes the response to a dry run.
func DecodeExplanation(r command.Result) (*Explanation, error) {
	d := codec.NewDecoder(r.Values)
	if err := d.FixedArray(1); err != nil {
		return nil, err
	}
	e, err := command.DecodeExplanation(&d)
	if err != nil {
		return nil, err
	}
	x := &Explanation{
		ClockMs: e.Clock, Steps: e.Steps.Used, StepsMax: e.Steps.Most, Bytes: e.Bytes.Used, BytesMax: e.Bytes.Most,
		Changes: []explainedChange{}, LeftOut: e.LeftOut, Events: []emittedJSON{}, Timers: []timerJSON{}, Cancelled: e.Cancelled,
		Prints: e.Prints,
	}
	for _, text := range e.Prints {
		x.line("printed", "%s", Harmless(text))
	}
	if err := x.result(e.Result); err != nil {
		return nil, err
	}
	x.line("charged", "%d of %d instructions, %d of %d bytes", x.Steps, x.StepsMax, x.Bytes, x.BytesMax)
	if err := x.changed(e.Changes); err != nil {
		return nil, err
	}
	for _, v := range e.Events {
		values, err := DecodeValues(v.Values)
		if err != nil {
			return nil, err
		}
		x.Events = append(x.Events, emittedJSON{v.Object, v.Topic, plainList(values)})
		x.line("event", "%s by %s: %s", Harmless(v.Topic), v.Object, Clipped(formatList(values)))
	}
	for _, t := range e.Timers {
		args, err := DecodeValues(t.Args)
		if err != nil {
			return nil, err
		}
		x.Timers = append(x.Timers, timerJSON{t.ID, t.Object, t.Method, plainList(args), t.Due})
		in := time.Duration(max(t.Due-e.Clock, 0)) * time.Millisecond
		x.line("timer", "%s:%s(%s) in %v", t.Object, t.Method, Clipped(formatList(args)), in)
	}
	if x.Cancelled > 0 {
		x.line("timers", "%d cancelled", x.Cancelled)
	}
	return x, nil
}

func (x *Explanation) result(b []byte) error {
	d := codec.NewDecoder(b)
	r, err := command.DecodeResult(&d)
	if err != nil {
		return err
	}
	x.Index = r.Index
	if failed, ok := r.Err().(*command.Error); ok {
		x.Error = &failureJSON{failed.Code.String(), RaisedText(failed), failed.Traceback}
		x.line("error", "%s", Harmless(ErrorText(failed, false)))
		var frames []string
		for frame := range strings.Lines(ScriptTraceback(failed)) {
			frames = append(frames, "  "+Harmless(strings.TrimSuffix(frame, "\n")))
		}
		if frames != nil { // as one entry, which a summary leaves whole
			x.line("", "%s", strings.Join(frames, "\n"+labelled("", "")))
		}
		return nil
	}
	values, err := DecodeValues(r.Values)
	x.Results = plainList(values)
	text := "none"
	if len(values) > 0 {
		text = Clipped(formatList(values))
	}
	x.line("result", "%s", text)
	return err
}

func (x *Explanation) changed(changes []command.Changed) error {
	places, err := ChangedPlaces(changes)
	if err != nil {
		return err
	}
	for i, place := range places {
		c := explainChange(place, changes[i])
		x.Changes = append(x.Changes, c)
		for _, line := range c.byField.lines(c.Path) {
			x.line(changesLabel, "%s", line)
		}
	}
	if x.LeftOut > 0 {
		x.line(changesLabel, "and %d more", x.LeftOut)
	} else if x.differences() == 0 {
		x.line(changesLabel, "none")
	}
	return nil
}

// differences returns the number of changed fields, listed or not. A change that the node has left out counts as one.
func (x *Explanation) differences() int {
	n := int(x.LeftOut)
	for _, c := range x.Changes {
		n += c.byField.total()
	}
	return n
}
