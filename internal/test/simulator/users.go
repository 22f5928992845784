package main

import (
	"bytes"

	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/command"
)

// Some clients log in as a user. The first client acts as administrator: it removes users,
// and grants them access to all objects or to the counter alone. Simulated nodes do not
// check permissions, so forbidden commands reach the log, where they must have no effect.

func (w *world) anyUser() string { return pick(w.rng, "anna", "ben") }

// keyOf returns a fixed public key for a user.
func keyOf(user string) []byte { return bytes.Repeat([]byte(user[:1]), 32) }

// loginOf returns a user's login, or "" for a member.
func loginOf(user string) string {
	if user == "" {
		return ""
	}
	return access.User{Name: user, Public: keyOf(user)}.Login()
}

// allowed returns the op whose command takes effect at the next index. It returns nil if no
// op corresponds to the command, or if the state machine rejects it.
func (h *history) allowed(user string, c command.Head) *op {
	right := h.users[user]
	if user != "" && right == "" {
		return h.deny()
	}
	o := h.caller(user, c)
	switch {
	case o == nil:
	case o.kind == opUser && o.right == "" && h.users[o.user] == "": // the user does not exist
		return nil
	case right == "call:counter" && o.kind != opInc:
		o.denied = true
		return h.deny()
	}
	return o
}

func (h *history) deny() *op {
	h.denied[h.top()+1] = true
	h.w.stats.Denied++
	return nil
}

func (h *history) setUser(o *op) {
	if o.right == "" {
		h.w.stats.RemovedUsers++
	}
	h.users[o.user] = o.right
}
