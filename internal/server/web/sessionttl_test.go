package web

import "testing"

// A new session comes with its ttl only on request, and also for a user with few permissions.
func TestSessionTTL(t *testing.T) {
	app := boardSite(t).newUserSite("app", "call:board.take", "as:shop:*")
	const withTTL = `/^\{"session":\d+,"ttl":3600\}`
	app.expect(201, `/^\{"session":\d+\}`, "POST /v1/session", "")
	app.expect(201, withTTL, "POST /v1/session", "", "Prefer: session-ttl")
	app.expect(201, withTTL, "POST /v1/session", "", "Prefer: session-ttl", "Syncsh-As: shop:anna")
}
