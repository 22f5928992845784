package generate

import (
	"slices"

	"github.com/syncsh/syncsh/internal/command"
)

// Client-side methods run only in Lua clients. The generated clients reimplement the two
// most useful ones: hold for locks and consume for queues. Objects are recognised by their
// methods, so instances and edited copies of the bundled scripts qualify.

func isLock(o command.Object) bool {
	return has(o, command.Local, "hold") && has(o, command.Replicated, "try_acquire", "name", "owner", "ttl") &&
		has(o, command.Replicated, "acquire", "name", "owner", "ttl", "patience") &&
		has(o, command.Replicated, "prolong", "name", "owner", "ttl") && has(o, command.Replicated, "release", "name", "owner", "token")
}

func isQueue(o command.Object) bool {
	_, taken := o.Method("consume")
	return !taken && has(o, command.Local, "take") && has(o, command.QueryOnly, "empty") && has(o, command.Replicated, "reserve", "seconds") &&
		has(o, command.Replicated, "ack", "receipt") && has(o, command.Replicated, "fail", "receipt", "delay") &&
		has(o, command.Replicated, "extend", "receipt", "seconds")
}

// has reports whether an object has a method whose parameters start with params.
func has(o command.Object, kind command.MethodKind, name string, params ...string) bool {
	m, ok := o.Method(name)
	return ok && m.Kind == kind && len(m.Params) >= len(params) && slices.Equal(m.Params[:len(params)], params)
}
