package command

import "slices"

// AppendModules appends the modules that s requires, directly or indirectly, except those whose names the list
// already has. The function requires returns the modules that a script names, without ".lua". The function find
// returns the script with a given name, or false to skip that module.
func AppendModules(list []Script, s Script, requires func(Script) []string, find func(name string) (Script, bool)) []Script {
	for _, required := range requires(s) {
		name := required + ".lua"
		if _, listed := FindScript(list, name); listed {
			continue
		}
		if module, ok := find(name); ok {
			list = AppendModules(append(list, module), module, requires, find)
		}
	}
	return list
}

// FindScript returns the script with the given name, or an empty one of that name and false.
func FindScript(scripts []Script, name string) (Script, bool) {
	if i := slices.IndexFunc(scripts, func(s Script) bool { return s.Name == name }); i >= 0 {
		return scripts[i], true
	}
	return Script{Name: name}, false
}
