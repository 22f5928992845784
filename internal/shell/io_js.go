package shell

import lua "github.com/yuin/gopher-lua"

// ioLibrary is empty, because a browser has no files or commands.
type ioLibrary struct{}

func (s *Session) openIO(*lua.LState) *ioLibrary { return &ioLibrary{} }

func (*ioLibrary) cleanUp() {}
