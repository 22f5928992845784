package shell

import (
	"math"

	lua "github.com/yuin/gopher-lua"

	"github.com/syncsh/syncsh/internal/lua/lualib"
	"github.com/syncsh/syncsh/internal/shell/dialect"
)

// luaRandomSeed implements math.randomseed. gopher-lua's version seeds Go's global generator,
// which ignores seeds.
//
// The current time is still ignored. Scripts pass it to get different numbers on each run, and
// those that start together would get the same ones.
func (s *Session) luaRandomSeed(l *lua.LState) int {
	if l.Get(1) == lua.LNil {
		s.random = nil
		return 0
	}
	seed := float64(l.CheckNumber(1))
	if now := float64(s.now().Unix()); seed == now || seed == now-1 { // a second may have begun since os.time
		s.random = nil
		return 0
	}
	r := lualib.NewRand(math.Float64bits(seed))
	s.random = &r
	return 0
}

// luaRandom implements math.random. Until client code sets a seed, the numbers come from the
// simulation if there is one, and are unpredictable otherwise.
func (s *Session) luaRandom(l *lua.LState) int {
	if s.random == nil && s.conf.World == nil {
		r := lualib.NewRand(dialect.Host{LState: l}.Random())
		s.random = &r
	}
	low, high := 1, 0
	switch l.GetTop() {
	case 0:
		if s.random == nil {
			return Return(l, lua.LNumber(s.conf.World.Float()))
		}
		return Return(l, lua.LNumber(s.random.Float64()))
	case 1:
		high = l.CheckInt(1)
	default:
		low, high = l.CheckInt(1), l.CheckInt(2)
	}
	if high < low {
		l.ArgError(1, "interval is empty")
	}
	if s.random == nil {
		return Return(l, lua.LNumber(low+s.conf.World.Rand(high-low+1)))
	}
	return Return(l, lua.LNumber(s.random.Int(int64(low), int64(high))))
}
