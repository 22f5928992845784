package shell

// Builtins returns the sorted names of the built-in functions.
func Builtins() []string { return namesOf(builtins) }
