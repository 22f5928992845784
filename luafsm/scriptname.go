package luafsm

// BadScriptName returns the reason why name is not a valid script name, or "" if it is.
func BadScriptName(name string) string { return badScriptName(name) }
