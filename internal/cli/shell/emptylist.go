package shell

import (
	"runtime"
	"sync"
	"weak"

	lua "github.com/yuin/gopher-lua"
)

// emptyLists marks the tables that were decoded from empty arrays, so that they are encoded
// as arrays again. The mark cannot be stored in the table: an LTable has no spare field,
// and a metatable would be visible to scripts.
var emptyLists sync.Map // keyed by weak.Pointer[lua.LTable]

func markList(t *lua.LTable) {
	key := weak.Make(t)
	emptyLists.Store(key, nil)
	runtime.AddCleanup(t, func(key weak.Pointer[lua.LTable]) { emptyLists.Delete(key) }, key)
}

func isList(t *lua.LTable) bool {
	_, marked := emptyLists.Load(weak.Make(t))
	return marked
}
