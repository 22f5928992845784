package command

import (
	"fmt"
	"slices"
	"strings"
)

// These functions guess what a user meant by a name. The state machine doesn't depend on them.

// TopicBytesMax is the length of the longest topic that a script can emit.
const TopicBytesMax = 64

// TopicWarning explains why a watch on a topic will probably never get an event, or returns "".
func TopicWarning(topic string) string {
	switch {
	case topic != "*" && strings.ContainsAny(topic, "*,"):
		return fmt.Sprintf(`the topic %.64q is one literal name, not a pattern or a list; watch each topic, or "*" for all`, topic)
	case len(topic) > TopicBytesMax:
		return fmt.Sprintf("no event can have the topic %.64q..., which is longer than %d bytes", topic, TopicBytesMax)
	}
	return ""
}

// NamesSeconds reports whether the name of a parameter or field suggests a duration in seconds.
func NamesSeconds(name string) bool {
	lastWord := name[strings.LastIndex(name, "_")+1:]
	return slices.Contains([]string{"ttl", "seconds", "timeout", "delay", "patience", "interval", "duration"}, lastWord)
}
