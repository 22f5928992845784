package importexport

// This file finds the fields of a row that a strict object would refuse.

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
)

// acceptedFields returns, for each parameter, the only fields that the object accepts there, or nil if it accepts any.
func (o *Options) acceptedFields() []map[string]bool {
	accepted := make([]map[string]bool, len(o.Params))
	for i, param := range o.Params {
		row := signature.Shape{Type: param.Type, Types: o.Declared}
		if !o.Strict || !row.IsRecord() || row.IsOpen() {
			continue
		}
		accepted[i] = map[string]bool{}
		for _, f := range row.Fields() {
			accepted[i][f.Name] = true
		}
	}
	return accepted
}

// refuses reports whether the object would refuse a row of CSV that has the named field.
func (o *Options) refuses(name string) bool { return o.refusesIn(o.rowPosition(), name) }

func (o *Options) refusesIn(param int, name string) bool {
	return param < len(o.accepted) && o.accepted[param] != nil && !o.accepted[param][name]
}

// checkSurplus fails if the object would refuse some fields of a row of JSON, which is the last argument.
func (o *Options) checkSurplus(args []any) error {
	if !o.Strict {
		return nil
	}
	last := len(args) - 1
	row, _ := args[last].(map[string]any)
	var surplus []string
	for name, v := range row {
		switch {
		case v == nil || !o.refusesIn(last, name):
		case o.surplus != nil:
			o.surplus[name] = true
		default:
			surplus = append(surplus, name)
		}
	}
	if surplus == nil {
		return nil
	}
	slices.Sort(surplus)
	return fmt.Errorf("%s, or pass --omit %s", o.surplusText(surplus), command.ShellWord(omitList(surplus)))
}

func (o *Options) surplusText(names []string) string {
	return fmt.Sprintf("%s takes no field %.40q; correct any name that is misspelt", cmp.Or(o.Method, "the method"), names)
}
