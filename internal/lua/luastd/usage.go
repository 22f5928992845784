package luastd

import (
	"fmt"
	"slices"
	"strings"
)

// A Usage says what a built-in function accepts. Lua drops surplus arguments
// and unused table fields without a word, so the client checks each call against the
// function's Usage, and the linter does so for replicated code. Both only warn: a program
// that passes too much may still work.
type Usage struct {
	// Call shows the parameters, as in "after(seconds, f [, options])". "..." accepts any
	// number of arguments, and a method such as "h:stop()" also takes its receiver.
	Call string
	// OptionsAt is the position of the argument that holds options, or 0.
	OptionsAt int
	// Options is sorted as it should appear in messages.
	Options []Option
	// Checked is set if the function itself rejects wrong options.
	Checked bool
	// OtherTypes is set if the argument at OptionsAt need not be a table.
	OtherTypes bool
}

// An Option is a field of an options table.
type Option struct {
	Name string
	Type string // as Lua's type function names it, or "" if there are several
}

// CronUsages describes syncsh.cron, which is written in Lua.
var CronUsages = []Usage{
	{Call: "cron.find(spec, time, zone)"},
	{Call: "cron.next(spec, time, zone)"},
	{Call: "cron.offset(time, zone)"},
	{Call: "cron.date(time, zone)"},
}

// StandardUsages describes the functions of standard Lua that take a limited number of arguments.
// Only the linter uses it, since a call such as tostring(f()) may pass more on purpose.
var StandardUsages = []Usage{
	{Call: "error(message [, level])"},
	{Call: "getmetatable(t)"},
	{Call: "ipairs(t)"},
	{Call: "next(t [, key])"},
	{Call: "pairs(t)"},
	{Call: "rawequal(a, b)"},
	{Call: "rawget(t, key)"},
	{Call: "rawset(t, key, v)"},
	{Call: "setmetatable(t, metatable)"},
	{Call: "tonumber(v [, base])"},
	{Call: "tostring(v)"},
	{Call: "type(v)"},
	{Call: "unpack(list [, i [, j]])"},
	{Call: "xpcall(f, handler)"},
	{Call: "math.abs(x)"},
	{Call: "math.acos(x)"},
	{Call: "math.asin(x)"},
	{Call: "math.atan(x)"},
	{Call: "math.ceil(x)"},
	{Call: "math.cos(x)"},
	{Call: "math.cosh(x)"},
	{Call: "math.deg(x)"},
	{Call: "math.exp(x)"},
	{Call: "math.floor(x)"},
	{Call: "math.frexp(x)"},
	{Call: "math.log(x)"},
	{Call: "math.log10(x)"},
	{Call: "math.modf(x)"},
	{Call: "math.rad(x)"},
	{Call: "math.sin(x)"},
	{Call: "math.sinh(x)"},
	{Call: "math.sqrt(x)"},
	{Call: "math.tan(x)"},
	{Call: "math.tanh(x)"},
	{Call: "math.atan2(y, x)"},
	{Call: "math.fmod(x, y)"},
	{Call: "math.ldexp(m, e)"},
	{Call: "math.mod(x, y)"},
	{Call: "math.pow(x, y)"},
	{Call: "math.random([m [, n]])"},
	{Call: "string.byte(s [, i [, j]])"},
	{Call: "string.find(s, pattern [, init [, plain]])"},
	{Call: "string.gmatch(s, pattern)"},
	{Call: "string.gsub(s, pattern, replacement [, n])"},
	{Call: "string.len(s)"},
	{Call: "string.lower(s)"},
	{Call: "string.match(s, pattern [, init])"},
	{Call: "string.rep(s, n)"},
	{Call: "string.reverse(s)"},
	{Call: "string.sub(s, i [, j])"},
	{Call: "string.upper(s)"},
	{Call: "table.concat(list [, separator [, i [, j]]])"},
	{Call: "table.getn(list)"},
	{Call: "table.maxn(t)"},
	{Call: "table.remove(list [, position])"},
	{Call: "table.sort(list [, less])"},
}

// CommonUsages describes the functions that both runtimes have. A module's functions are
// named after the last part of the module's name.
var CommonUsages = []Usage{
	{Call: "now()"},
	{Call: "json.encode(v)"},
	{Call: "json.decode(text)"},
	{Call: "table.size(t)"},
	{Call: "table.equal(a, b)"},
	{Call: "table.range(t [, options])", OptionsAt: 2, Checked: true,
		Options: []Option{{"from", ""}, {"to", ""}, {"prefix", "string"}, {"reverse", "boolean"}}},
	{Call: "hash.sha256(text)"},
	{Call: "hash.hmac_sha256(key, text)"},
	{Call: "base64.encode(text [, alphabet])"},
	{Call: "base64.decode(text [, alphabet])"},
	{Call: "uuid.v4()"},
	{Call: "uuid.v5(namespace, name)"},
	{Call: "uuid.v7()"},
	{Call: "time.date(seconds)"},
	{Call: "time.format(seconds)"},
	{Call: "time.parse(text)"},
	// time.time accepts what time.date and os.date return, although it needs only some of it.
	{Call: "time.time(date)", OptionsAt: 1, Options: []Option{
		{"year", "number"}, {"month", "number"}, {"day", "number"}, {"hour", "number"}, {"min", "number"}, {"sec", "number"},
		{"wday", "number"}, {"yday", "number"}, {"isdst", "boolean"}}},
}

// ReplicatedUsages describes the other functions of replicated code.
var ReplicatedUsages = []Usage{
	{Call: "object(name [, options])", OptionsAt: 2, OtherTypes: true,
		Options: []Option{{"version", "number"}, {"strict", "boolean"}, {"stepwise", "boolean"}}},
	{Call: "after(seconds, method, ...)"},
	{Call: "cancel(id)"},
	{Call: "caller()"},
	{Call: "copy(v)"},
	{Call: "emit(topic, ...)"},
	{Call: "index()"},
	{Call: "random([m [, n]])"},
}

var (
	timerOptions = []Option{{"renewal", "boolean"}}
	httpOptions  = []Option{{"timeout", "number"}, {"headers", "table"}}
)

// ClientUsages describes the other functions of client code.
var ClientUsages = []Usage{
	{Call: "object(name, prototype)"},
	{Call: "after(seconds, f [, options])", OptionsAt: 3, Options: timerOptions},
	{Call: "every(seconds, f [, options])", OptionsAt: 3, Options: timerOptions},
	{Call: "sleep(seconds)"},
	{Call: "watch(target [, f])", OptionsAt: 1, OtherTypes: true,
		Options: []Option{
			{"topic", ""}, {"path", ""}, {"object", ""}, {"from", ""},
			{"query", "string"}, {"args", "table"}, {"on_error", "function"}, {"signals", "table"}}},
	{Call: "await(call)"},
	{Call: "acting_as(name, f, ...)"},
	{Call: "help([what])"},
	{Call: "exit([code])"},
	{Call: "http.get(url [, options])", OptionsAt: 2, Options: httpOptions},
	{Call: "http.post(url, body [, options])", OptionsAt: 3, Options: httpOptions},
}

// Name returns the function's name, such as "json.encode" or "h:stop".
func (u Usage) Name() string {
	name, _, _ := strings.Cut(u.Call, "(")
	return name
}

// Surplus returns a warning if a call with n arguments has too many, and otherwise "".
func (u Usage) Surplus(n int) string {
	name, parameters, _ := strings.Cut(u.Call, "(")
	if strings.Contains(parameters, "...") {
		return ""
	}
	if strings.Contains(name, ":") {
		n--
	}
	most := 0
	if parameters != ")" {
		most = strings.Count(parameters, ",") + 1
	}
	if n <= most {
		return ""
	}
	return fmt.Sprintf("%s: argument #%d is ignored; the usage is %s", name, most+1, u.Call)
}

// WrongOptions returns a warning if the argument at OptionsAt can't have the given type,
// and otherwise "".
func (u Usage) WrongOptions(typeName string) string {
	if u.OtherTypes || typeName == "table" || typeName == "nil" {
		return ""
	}
	return fmt.Sprintf("%s: argument #%d must be a table, not %s; the usage is %s", u.Name(), u.OptionsAt, WithArticle(typeName), u.Call)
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
		return fmt.Sprintf("%s: unknown option %.64q; expected one of: %s", u.Name(), name, strings.Join(names, ", "))
	}
	if want := u.Options[i].Type; want != "" && typeName != "" && typeName != "nil" && typeName != want {
		return fmt.Sprintf("%s: option %q must be a %s, not %s", u.Name(), name, want, WithArticle(typeName))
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
