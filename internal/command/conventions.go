package command

import (
	"slices"
	"strings"
)

// These functions guess what a user meant by a name. The state machine doesn't depend on them.

// LooksLikePattern reports whether a topic to watch seems meant as a pattern or a list, although
// it matches only itself. The topic "*" does match all topics.
func LooksLikePattern(topic string) bool {
	return topic != "*" && strings.ContainsAny(topic, "*,")
}

// NamesSeconds reports whether the name of a parameter or field suggests a duration in seconds.
func NamesSeconds(name string) bool {
	lastWord := name[strings.LastIndex(name, "_")+1:]
	return slices.Contains([]string{"ttl", "seconds", "timeout", "delay", "patience", "interval", "duration"}, lastWord)
}
