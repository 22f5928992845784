package shell

import "github.com/syncsh/syncsh/internal/lazyregexp"

// habits lists run-time errors that users of other languages often cause, with advice.
var habits = []struct {
	message *lazyregexp.Regexp
	advice  string
}{
	// Do not match if + comes first, as in "total: " + price * 2. There, + is the mistake.
	{lazyregexp.New(`arithmetic on a string value[^+]*["'\w)]\s*%\s`), `("%d"):format(n) formats values into a string`},
	{lazyregexp.New(`arithmetic on a string value[^+]*["'\w)]\s*\*`), `("a"):rep(3) repeats a string; tonumber(s) converts a string to a number`},
	{lazyregexp.New(`arithmetic on a string value`), `strings are concatenated with .., not +: "a" .. "b"; tonumber(s) converts a string to a number`},
	{lazyregexp.New(`(arithmetic on a nil value|compare nil with number|compare number with nil).*\(field`), "an unset field is nil; use (t[k] or 0) to default to 0"},
	{lazyregexp.New(`call a nil value \((field|method) '?([^')]*\.)?(append|push|insert|remove|pop|sort|join|length|size)'`),
		`a list has no methods; use table.insert(t, v), table.remove(t, i), table.sort(t), table.concat(t, ", "), #t`},
	{lazyregexp.New(`call a nil value \((field|method) '?([^')]*\.)?(keys|values|items|entries|forEach|get)'`), "'for k, v in pairs(t) do ... end' iterates over a table; t[k] reads one entry"},
	{lazyregexp.New(`bad argument #1 to \w+ \(string expected, got no value\)`), "call string methods with a colon: s:upper()"},
	{lazyregexp.New(`call a nil value \((field|method) '?([^')]*\.)?split'`), `to split a string on commas, write: for part in s:gmatch("[^,]+") do ... end`},
	{lazyregexp.New(`call a nil value \((field|method) '?([^')]*\.)?(strip|trim)'`), `s:match("^%s*(.-)%s*$") trims leading and trailing whitespace`},
	{lazyregexp.New(`call a nil value \((field|method) '?([^')]*\.)?replace'`), `s:gsub("a", "b") replaces every "a" with "b"`},
	{lazyregexp.New(`call a nil value \((field|method) '?([^')]*\.)?(startswith|endswith)'`), `s:sub(1, #p) == p tests for a prefix; s:sub(-#p) == p tests for a suffix`},
	{lazyregexp.New(`is a local method: it runs where`), "replicated code can only call methods defined with .replicated or .query: function Stock.replicated:add(n) ... end"},
	{lazyregexp.New(`index a \w+ value \(local 'self'\)`), "call a method with a colon, as in self:add(5); self.add(5) passes 5 as self"},
	{lazyregexp.New(`call a number value`), "to loop over numbers, write for i = 1, 3 do ... end"},
	{lazyregexp.New(`call a table value`), "to loop over a table, write for k, v in pairs(t) do ... end; for a list, write for i, v in ipairs(t) do ... end"},
}

// Advice returns a hint for an error message, or "" if there is none. code is the source
// that failed, if available.
func Advice(message, code string) string {
	for _, h := range habits {
		if h.message.MatchString(message + "\n" + code) {
			return h.advice
		}
	}
	return ""
}
