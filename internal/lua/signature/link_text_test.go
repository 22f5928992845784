package signature

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// Type arguments multiply a long literal, which a document then repeats at each use. So it counts as work, and the
// types stop expanding. A short one is expanded everywhere.
func TestLongTextsCountAsWork(t *testing.T) {
	var fields []string
	for i := range 60 {
		fields = append(fields, fmt.Sprintf("f%d: T", i))
	}
	wide := strings.Join(fields, ", ")
	for _, length := range []int{10, 100_000} {
		literal := strings.Repeat("x", length)
		source := fmt.Sprintf("---@alias G<T> {v: {%s}}\n---@alias H<T> G<{%[1]s}>\n\n---@class O\n---@field a H<\"%s\">\n", wide, literal)
		var uses int
		var count func(Type)
		count = func(t Type) {
			if t.Kind == Literal {
				uses++
			}
			for _, f := range t.Fields {
				count(f.Type)
			}
			if t.Exact != nil {
				count(*t.Exact)
			}
		}
		for _, linked := range Read(&command.Description{Scripts: []command.Script{{Name: "o.lua", Source: source}}}).Types {
			count(linked)
		}
		if uses*length > workMax*textBytesPerWork || (length == 10 && uses < 60*60) {
			t.Errorf("a literal of %d bytes is used %d times", length, uses)
		}
	}
}
