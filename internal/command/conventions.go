package command

import (
	"slices"
	"strings"
)

// These functions guess what a user meant by a name. The state machine doesn't depend on them.

// TopicBytesMax is the length of the longest topic that a script can emit.
const TopicBytesMax = 64

// NamesSeconds reports whether the name of a parameter or field suggests a duration in seconds.
func NamesSeconds(name string) bool {
	lastWord := name[strings.LastIndex(name, "_")+1:]
	return slices.Contains([]string{"ttl", "seconds", "timeout", "delay", "patience", "interval", "duration"}, lastWord)
}
