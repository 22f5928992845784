---@class Article
---@field slug string
---@field author string
---@field tags string[]

--- Articles, found by slug, by author and by tag.
---@class Blog: syncsh.Object<Blog>
---@field articles table<integer, Article> by id
---@field last_id integer
local Blog = object("blog", {schema = "Blog", indexes = {articles = {
  by_slug = {"slug", unique = true},
  by_author = {"author"},                    -- equal values sort by id, and so by age
  by_tag = {"tags[]"},
}}})

local PAGE = 2                               -- articles; few, so that the walkthrough has a second page

function Blog:init()
  self.articles = {}
  self.last_id = 0
end

---@param self Blog
---@param slug string
---@return Article article
---@return integer id
local function find(self, slug)
  local article, id = table.with_index(self, "by_slug"):get(slug)
  if not article then
    error("no such article", 0)
  end
  return article, id
end

--- Publishes an article. It fails if the slug is taken.
---@param slug string
---@param author string
---@param ... string tags
function Blog.replicated:publish(slug, author, ...)
  self.last_id = self.last_id + 1
  self.articles[self.last_id] = {slug = slug, author = author, tags = {...}}
end

---@param slug string
---@param tag string
function Blog.replicated:tag(slug, tag)
  table.insert(find(self, slug).tags, tag)
end

---@param slug string
function Blog.replicated:delete(slug)
  local _, id = find(self, slug)
  self.articles[id] = nil
end

--- Returns a page of the articles with a tag, newest first.
---@param tag string
---@param cursor? string from the previous page
---@return Article[] articles
---@return string? cursor nil on the last page
function Blog.query:tagged(tag, cursor)
  return table.with_index(self, "by_tag"):where(tag):page{limit = PAGE, cursor = cursor, reverse = true}
end

---@param author string
---@return integer articles
function Blog.query:written(author)
  return table.with_index(self, "by_author"):where(author):count()
end
