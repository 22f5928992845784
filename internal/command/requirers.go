package command

// Requirers returns the names of the given scripts, and of the deployed scripts that require one of
// them, directly or indirectly. modules returns the scripts that a script requires directly.
func Requirers(deployed []Script, modules func(Script) []string, given ...string) map[string]bool {
	requiredBy := map[string][]string{}
	for _, s := range deployed {
		for _, module := range modules(s) {
			requiredBy[module] = append(requiredBy[module], s.Name)
		}
	}
	names := map[string]bool{}
	var add func(name string)
	add = func(name string) {
		if !names[name] {
			names[name] = true
			for _, requirer := range requiredBy[name] {
				add(requirer)
			}
		}
	}
	for _, name := range given {
		add(name)
	}
	return names
}
