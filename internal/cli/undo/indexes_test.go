package undo

import (
	"strings"
	"testing"
)

// guild has indexes with paths and a descending field. email declares the field of the unique one.
func guild(email string) string {
	return `local Guild = object("guild", {indexes = {rows = {
  by_email = {"` + email + `", unique = true},
  by_sku = {"bag.items[].sku folded"},
  top = {"stats.score desc"},
}}})
function Guild:init() self.rows = {} end
function Guild.replicated:join(id, email, score, sku)
  self.rows[id] = {profile = {email = email}, stats = {score = score}, bag = {items = {{sku = sku}}}}
end
function Guild.replicated:rename(id, email) self.rows[id].profile.email = email end
function Guild.replicated:reward(email, points)
  local stats = table.with_index(self, "by_email"):get(email).stats
  stats.score = stats.score + points
end
function Guild.query:ids(index, prefix)
  return table.concat(table.with_index(self, index):page{prefix = prefix, limit = 10, ids = true}, " ")
end`
}

func TestUndoWithIndexFields(t *testing.T) {
	start := func(s *scene, email string) {
		s.deploy("guild.lua", guild(email))
		s.call("guild:join", "a", "Ölaf@x", 10, "Axe")
		s.call("guild:join", "b", "Bea@x", 20, "Bow")
	}
	runStories(t, []story{
		{"restores the entries of nested, folded and descending fields", func(s *scene) {
			start(s, "profile.email folded")
			bad := s.exec(`local a = guild.rows.a a.profile.email = "Zed@x" a.stats.score = 99 a.bag.items[1].sku = "Club"`)
			s.call("guild:reward", "BEA@X", 5)
			s.expect(`guild:ids("top")`, `"a b"`)
			s.mustUndo(s.accepting(bad))
			s.expect(`guild:ids("top")`, `"b a"`)
			s.expect(`guild.rows.b.stats.score`, "25")
			s.expect(`{guild:ids("by_email"), guild:ids("by_email", "öL"), guild:ids("by_email", "z")}`, `["b a","a",""]`)
			s.expect(`{guild:ids("by_sku"), guild:ids("by_sku", "aX"), guild:ids("by_sku", "c")}`, `["a b","a",""]`)
			s.failingCall("guild:join", "c", "öLAF@x", 0, "Cap")
			s.call("guild:join", "c", "ZED@x", 0, "Cap")
		}},
		{"is blocked by a later call that took the freed value in another spelling", func(s *scene) {
			start(s, "profile.email folded")
			bad := s.call("guild:rename", "a", "Zed@x")
			taken := s.call("guild:rename", "b", "öLAF@x")
			s.expectBlock(s.options(bad), "fails guild:rename")
			s.mustUndo(s.accepting(bad, taken))
			s.expect(`{guild:ids("by_email"), guild:ids("by_email", "öl")}`, `["b a","a"]`)
		}},
		{"makes no duplicate in an index that has gained folding since", func(s *scene) {
			start(s, "profile.email")
			s.call("guild:rename", "b", "öLAF@x")
			bad := s.call("guild:rename", "b", "Bea@x")
			s.deploy("guild.lua", guild("profile.email folded"))
			s.expectBlock(s.options(bad), "fails deploy")
			s.expect(`guild:ids("by_email", "öl")`, `"a"`)
		}},
		{"makes no duplicate of a row that is kept", func(s *scene) {
			start(s, "profile.email folded")
			o := s.accepting(s.exec(`guild.rows.a.profile.email = "Zed@x" guild.rows.b.profile.email = "öLAF@x"`))
			o.Keep = keep("guild.rows.b")
			if _, err := s.undo(o); err == nil || !strings.Contains(err.Error(), "same profile.email, ignoring case") {
				s.t.Errorf("the undo returned %v, expected a duplicate", err)
			}
			s.expect(`{guild:ids("by_email"), guild:ids("by_email", "z")}`, `["b a","a"]`)
			s.call("guild:reward", "zed@x", 1)
		}},
	})
}
