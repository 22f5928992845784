package main

import (
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/syncsh/syncsh/internal/command"
)

// A rangeFilter is a use of --by or --method. It belongs to the range before it, or else to the first one.
// So the arguments of two undos can be joined, and still select the same calls.
type rangeFilter struct {
	flag, value string
	position    int // the number of arguments before it
}

func addRangeFilter(fs *pflag.FlagSet, filters *[]rangeFilter, name, help string) {
	fs.Func(name, help, func(value string) error {
		*filters = append(*filters, rangeFilter{name, value, fs.NArg()})
		return nil
	})
}

func isIndexRange(text string) bool { return strings.Contains(text, "..") }

// parseSelections returns the ranges among the arguments of an undo, with their filters.
func parseSelections(args []string, filters []rangeFilter) (selections []command.Selection, err error) {
	var positions []int
	for i, text := range args {
		if !isIndexRange(text) {
			continue
		}
		s, err := parseIndexRange(text)
		if err != nil {
			return nil, err
		}
		selections = append(selections, s)
		positions = append(positions, i)
	}
	for _, f := range filters {
		if len(selections) == 0 {
			return nil, usage("--%s requires a range of indexes, FROM..TO", f.flag)
		}
		rangesBefore, _ := slices.BinarySearch(positions, f.position)
		if err := f.addTo(&selections[max(rangesBefore-1, 0)]); err != nil {
			return nil, err
		}
	}
	for _, s := range selections {
		if s.By == "" && s.Method == "" {
			return nil, usage("the range %s requires a filter after it: --by USER, --method OBJECT:METHOD or both", s)
		}
	}
	return selections, nil
}

func parseIndexRange(text string) (s command.Selection, err error) {
	from, to, _ := strings.Cut(text, "..")
	if s.From, err = parseIndex(from); err != nil {
		return s, err
	}
	if s.To, err = parseIndex(to); err != nil {
		return s, err
	}
	if s.From > s.To {
		return s, usage("the range %s ends before it begins", text)
	}
	return s, nil
}

func (f rangeFilter) addTo(s *command.Selection) error {
	field := &s.By
	if f.flag == "method" {
		field = &s.Method
		if object, method, _ := strings.Cut(f.value, ":"); object == "" || method == "" {
			return usage("--method: expected OBJECT:METHOD, not %q", f.value)
		}
	}
	switch {
	case f.value == "":
		return usage("--%s is empty", f.flag)
	case *field != "":
		return usage("a range takes one --%s; repeat the range for another", f.flag)
	}
	*field = f.value
	return nil
}
