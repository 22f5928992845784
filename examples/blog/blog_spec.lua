test("a slug is taken until its article is deleted", function(t)
  blog:publish("raft", "ann")
  local err = t:fails(function() blog:publish("raft", "bob") end)
  t:equal(err.value.code, "duplicate")
  t:equal(blog:written("bob"), 0)

  blog:delete("raft")
  blog:publish("raft", "bob")
  t:equal(table.with_index(blog, "by_slug"):get("raft").author, "bob")
end)

test("a new article does not shift the next page", function(t)
  for _, slug in ipairs({"a", "b", "c"}) do
    blog:publish(slug, "ann")
    blog:tag(slug, "lua")
  end
  local _, cursor = blog:tagged("lua")
  blog:publish("d", "ann", "lua")
  t:equal(blog:tagged("lua", cursor), {{slug = "a", author = "ann", tags = {"lua"}}})
end)
