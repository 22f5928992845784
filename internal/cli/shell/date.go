package shell

import (
	"strings"
	"time"

	"github.com/ncruces/go-strftime"
	lua "github.com/yuin/gopher-lua"
)

// luaDate implements os.date in the C locale. gopher-lua's version returns "mon" for every
// %a, the time of day for %x and 0 for yday, and lacks %T, %j and others.
func luaDate(l *lua.LState) int {
	format, utc := strings.CutPrefix(l.OptString(1, "%c"), "!")
	t := time.Now()
	if l.Get(2) != lua.LNil {
		t = time.Unix(int64(l.CheckNumber(2)), 0)
	}
	if utc {
		t = t.UTC()
	}
	if !strings.HasPrefix(format, "*t") {
		return Return(l, lua.LString(strftime.Format(format, t)))
	}
	date := l.NewTable()
	set := func(name string, n int) { date.RawSetString(name, lua.LNumber(n)) }
	set("year", t.Year())
	set("month", int(t.Month()))
	set("day", t.Day())
	set("hour", t.Hour())
	set("min", t.Minute())
	set("sec", t.Second())
	set("wday", int(t.Weekday())+1)
	set("yday", t.YearDay())
	date.RawSetString("isdst", lua.LBool(t.IsDST()))
	return Return(l, date)
}
