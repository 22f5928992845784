package luastd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/stable"
)

// A Usage lists the options of a built-in function that ignores wrong ones. Client code gets a warning
// for those, and not an error, because the program may still work.
type Usage struct {
	Name      string // a module's function is named after the last part of the module's name
	OptionsAt int    // the position of the argument that holds the options
	// Options is sorted as it should appear in messages.
	Options []Option
}

// An Option is a field of an options table.
type Option struct {
	Name string
	Type string // as Lua's type function names it, or "" if there are several
}

var (
	timerOptions = []Option{{"renewal", "boolean"}}
	httpOptions  = []Option{{"timeout", "number"}, {"headers", "table"}}
)

// Usages describes the functions of client code.
var Usages = []Usage{
	{"after", 3, timerOptions},
	{"every", 3, timerOptions},
	{"watch", 1, []Option{
		{"topic", ""}, {"path", ""}, {"object", ""}, {"from", ""},
		{"query", "string"}, {"args", "table"}, {"on_error", "function"}, {"signals", "table"}}},
	{"http.get", 2, httpOptions},
	{"http.post", 3, httpOptions},
	// time.time accepts what time.date and os.date return, although it needs only some of it.
	{"time.time", 1, []Option{
		{"year", "number"}, {"month", "number"}, {"day", "number"}, {"hour", "number"}, {"min", "number"}, {"sec", "number"},
		{"wday", "number"}, {"yday", "number"}, {"isdst", "boolean"}}},
}

// WrongOption returns a warning if there is no such option or its value can't have the given
// type, and otherwise "". The type is "" if it is not known.
func (u Usage) WrongOption(name, typeName string) string {
	i := slices.IndexFunc(u.Options, func(o Option) bool { return o.Name == name })
	if i < 0 {
		var names []string
		for _, o := range u.Options {
			names = append(names, o.Name)
		}
		return fmt.Sprintf("%s: unknown option %s; expected one of: %s", u.Name, stable.Quote(fmt.Sprintf("%.64s", name)), strings.Join(names, ", "))
	}
	if want := u.Options[i].Type; want != "" && typeName != "" && typeName != "nil" && typeName != want {
		return fmt.Sprintf("%s: option %s must be a %s, not %s", u.Name, stable.Quote(name), want, WithArticle(typeName))
	}
	return ""
}

// WithArticle returns the name of a type after its indefinite article, as in "an object".
func WithArticle(typeName string) string {
	if typeName == "object" {
		return "an object"
	}
	return "a " + typeName
}
