package shell

import lua "github.com/yuin/gopher-lua"

// openHTTP does nothing: the http library is unavailable in a browser.
func (s *Session) openHTTP(*lua.LState) {}
