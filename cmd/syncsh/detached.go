package main

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// A detachedValue is an argument that may be meant as the value of the boolean flag before it, as
// in "--faults false". That sets the flag, and makes the value an argument.
type detachedValue struct {
	flag  string
	word  string
	value bool
}

// booleanWords maps the words that are likely to be meant as a boolean flag's value to that value.
var booleanWords = map[string]bool{"true": true, "yes": true, "on": true, "false": false, "no": false, "off": false}

// detachedValues returns those among a command's arguments. It includes short forms such as 0 and
// f, although they are more often ordinary arguments.
func detachedValues(cmd *cobra.Command, args []string) (found []detachedValue) {
	line := os.Args[1:]
	if cmd.Name() == "run" && len(args) > 0 && len(args) <= len(line) {
		line = line[:len(line)-len(args)+1] // later flags are the script's own
	}
	for i := 0; i+1 < len(line) && line[i] != "--"; i++ {
		var f *pflag.Flag
		if name, long := strings.CutPrefix(line[i], "--"); long {
			f = cmd.Flags().Lookup(name)
		} else if len(name) == 2 && name[0] == '-' {
			f = cmd.Flags().ShorthandLookup(name[1:])
		}
		word := line[i+1]
		if f == nil || !f.Changed || f.Value.Type() != "bool" || !slices.Contains(args, word) {
			continue
		}
		if value, ok := booleanWords[strings.ToLower(word)]; ok {
			found = append(found, detachedValue{f.Name, word, value})
		} else if value, err := strconv.ParseBool(word); err == nil {
			found = append(found, detachedValue{f.Name, word, value})
		}
	}
	return found
}

// detachedWarnings returns a warning for each detached value, except for the short forms.
func detachedWarnings(cmd *cobra.Command, args []string) (warnings []string) {
	if cmd.Name() == "eval" && len(args) == 1 { // it can only be the Lua
		return nil
	}
	for _, d := range detachedValues(cmd, args) {
		if _, likely := booleanWords[strings.ToLower(d.word)]; likely {
			warnings = append(warnings, fmt.Sprintf("--%s is set, and %s is a separate argument; to give it a value, write --%[1]s=%[3]t", d.flag, d.word, d.value))
		}
	}
	return warnings
}

// withDetachedHint returns the text of a command's error. If the error is about a detached value,
// the remedy for that replaces any suggestion of a similar name.
func withDetachedHint(cmd *cobra.Command, text string) string {
	for _, d := range detachedValues(cmd, cmd.Flags().Args()) {
		mentions := []string{"'" + d.word + "'", `"` + d.word + `"`, " " + d.word + ": "}
		if slices.ContainsFunc(mentions, func(m string) bool { return strings.Contains(" "+text, m) }) {
			text, _, _ = strings.Cut(text, "; did you mean ")
			return fmt.Sprintf("%s; to give --%s a value, write --%[2]s=%[3]t", text, d.flag, d.value)
		}
	}
	return text
}
