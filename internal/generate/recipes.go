package generate

import (
	"slices"

	"github.com/syncsh/syncsh/internal/command"
)

// Client-side methods run only in Lua clients. The generated clients reimplement the two
// most useful ones: hold for locks and consume for queues. Objects are recognised by their
// methods, so instances and edited copies of the built-in scripts qualify.

// isLock reports whether an object gets hold: it is like lock, semaphore or rwlock. The runtimes
// tell from the result of acquire whether it has one holder or several.
func isLock(o command.Object) bool {
	return has(o, command.Local, "hold") && (acquires(o, "name", "owner", "ttl") || hasLockModes(o)) &&
		has(o, command.Replicated, "prolong", "name", "owner", "ttl") && has(o, command.Replicated, "release", "name", "owner", "token")
}

// hasLockModes reports whether a lock is acquired for reading or writing.
func hasLockModes(o command.Object) bool { return acquires(o, "name", "owner", "mode", "ttl") }

func acquires(o command.Object, params ...string) bool {
	return has(o, command.Replicated, "try_acquire", params...) && has(o, command.Replicated, "acquire", append(params, "patience")...)
}

func isQueue(o command.Object) bool {
	_, taken := o.Method("consume")
	return !taken && has(o, command.Local, "take") && has(o, command.QueryOnly, "empty") && has(o, command.Replicated, "reserve", "seconds") &&
		has(o, command.Replicated, "ack", "receipt") && has(o, command.Replicated, "fail", "receipt", "delay") &&
		has(o, command.Replicated, "extend", "receipt", "seconds")
}

// A container is the kind of a built-in collection. The clients read it in pages, and Python
// gives it the operators of its own.
type container int

const (
	noContainer container = iota
	dictContainer
	listContainer
	setContainer
)

func containerOf(o command.Object) container {
	query := func(name string, params ...string) bool { return has(o, command.QueryOnly, name, params...) }
	switch {
	case !query("len"):
	case query("keys", "limit", "after_key") && query("items", "limit", "after_key") && query("get", "key") && query("contains", "key") &&
		has(o, command.Replicated, "set", "key", "value") && has(o, command.Replicated, "pop", "key"):
		return dictContainer
	case query("values", "limit", "from") && query("get", "position") && query("index", "value") && has(o, command.Replicated, "set", "position", "value"):
		return listContainer
	case query("members", "limit", "after_member") && query("contains", "member"):
		return setContainer
	}
	return noContainer
}

// pagesDoc is added to the documentation of a method that pagesOf recognises.
const pagesDoc = "\n\nWithout a limit, this client reads page after page and returns them all."

// pagesOf returns what the runtime's pager calls the entries that m returns a page of, or ""
// if m is not such a method. The method's parameters are a limit and a cursor.
func (kind container) pagesOf(m method) string {
	switch {
	case m.via != "query" || len(m.params) != 2:
	case kind == dictContainer && (m.name == "keys" || m.name == "values" || m.name == "items"), kind == setContainer && m.name == "members":
		return m.name
	case kind == listContainer && m.name == "values":
		return "positions"
	}
	return ""
}

// has reports whether an object has a method whose parameters start with params.
func has(o command.Object, kind command.MethodKind, name string, params ...string) bool {
	m, ok := o.Method(name)
	return ok && m.Kind == kind && len(m.Params) >= len(params) && slices.Equal(m.Params[:len(params)], params)
}
