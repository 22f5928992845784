package shell

import (
	"strings"
	"time"

	"github.com/ncruces/go-strftime"
	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/lua/lualib"
	"github.com/syncsh/syncsh/internal/lua/luastd"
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

// luaTime implements os.time. In a simulation, dates are in UTC. Where Lua 5.1 rejects a date,
// it uses gopher-lua's defaults, which earlier releases had.
func (s *Session) luaTime(l *lua.LState) int {
	if l.Get(1) == lua.LNil {
		return Return(l, lua.LNumber(s.now().Unix()))
	}
	const required = -1
	date := l.CheckTable(1)
	field := func(name string, fallback int) int {
		if text, ok := luastd.Text(lualib.AllDigits, date.RawGetString(name)); ok {
			if n, ok := lualib.ParseNumber(text); ok {
				return int(n)
			}
		}
		return fallback
	}
	zone := time.Local
	if s.conf.World != nil {
		zone = time.UTC
	}
	t := time.Date(field("year", required), time.Month(field("month", required)), field("day", required),
		field("hour", 12), field("min", 0), field("sec", 0), 0, zone)
	return Return(l, lua.LNumber(t.Unix()))
}
