package main

import (
	"path/filepath"

	"github.com/spf13/pflag"
)

func addSupervised(fs *pflag.FlagSet, on *bool, prints string) {
	fs.BoolVar(on, "supervised", false, "run as a program's child: print "+prints+" as a line\n"+
		"of JSON once ready, and stop at any input, at its end, or when the parent exits,\n"+
		"but not on SIGTERM, SIGINT, SIGHUP or SIGQUIT")
}

// sharedOptions returns the flags that processes must agree on to share a node.
func sharedOptions(fs *pflag.FlagSet) map[string]string {
	options := map[string]string{}
	fs.VisitAll(func(f *pflag.Flag) { options[f.Name] = f.Value.String() })
	delete(options, "data") // it is the same directory, however it is spelled
	for _, name := range []string{"key-file", "cert", "cert-key"} {
		if path, err := filepath.Abs(options[name]); err == nil && options[name] != "" {
			options[name] = path
		}
	}
	return options
}
