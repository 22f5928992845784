package lint

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/scripts"
)

// scriptsOf splits text into scripts. Each begins with a line such as "== a.lua".
func scriptsOf(text string) (list []command.Script) {
	for _, part := range strings.Split(text, "== ")[1:] {
		name, source, _ := strings.Cut(part, "\n")
		list = append(list, command.Script{Name: name, Source: source})
	}
	return list
}

// Each case deploys some scripts, perhaps calls stock:hold("a"), and then tries another deploy.
func TestDryRunDiagnostics(t *testing.T) {
	const (
		stock    = "== stock.lua\nlocal S = object 'stock'\n"
		lax      = "== stock.lua\nlocal S = object('stock', {strict = false})\n"
		version2 = "== stock.lua\nlocal S = object('stock', {version = 2})\n"
		take     = "function S.replicated:take(n) return n end\n"
		takeTwo  = "---@param n integer\n---@param by string\nfunction S.replicated:take(n, by) return n, by end\n"
		shop     = "== shop.lua\nlocal S = object 'shop'\n"
		money    = "== money.lua\nreturn {round = function() end, rates = {eur = 1}}\n"
		usesIt   = shop + "local money = require 'money'\n"
		hold     = "function S.replicated:hold(id) after(60, 'release', id, 1) end\n"
		release  = hold + "function S.replicated:release(id, since) end\n"
	)
	for name, c := range map[string]struct{ before, after, want string }{
		"removed method":          {stock + take + shop + "function S.replicated:buy() stock:take(1) end", stock, "shop.lua:2:35 broken-call"},
		"removed, as value":       {stock + take + shop + "function S.replicated:buy() pcall(stock.take, stock) end", stock, "shop.lua:2:41 broken-call"},
		"removed, silenced":       {stock + take + shop + "function S.replicated:buy() stock:take(1) end -- syncsh: ignore broken-call", stock, ""},
		"removed, optional":       {stock + take + shop + "function S.replicated:buy() if stock.take then stock:take(1) end end", stock, ""},
		"new caller":              {stock, shop + "function S.replicated:buy() stock:take(1) end", "shop.lua:2:35 broken-call"},
		"broken before":           {stock + take + shop + "function S.replicated:buy() stock:give() end", stock, ""},
		"changed kind":            {stock + "function S.query:left() end\n" + shop + "function S.query:left() stock:left() end", stock + "function S.replicated:left() end", "shop.lua:2:31 broken-call"},
		"now private":             {stock + take + shop + "function S:buy() stock:take(1) end", stock + "---@private\n" + take, "shop.lua:2:24 broken-call"},
		"private in cluster":      {stock + take + shop + "function S.replicated:buy() stock:take(1) end", stock + "---@private\n" + take, ""},
		"now required":            {stock + take + shop + "function S.replicated:buy() stock:take(1) end", stock + takeTwo, "shop.lua:2:35 broken-call"},
		"may pass it":             {stock + take + shop + "function S.replicated:buy(...) stock:take(...) end", stock + takeTwo, ""},
		"only annotated":          {stock + take + shop + "function S.replicated:buy() stock:take() end", stock + "---@param n integer\n" + take, ""},
		"strict, omitted":         {lax + takeTwo + shop + "function S:buy() stock:take(1) end", stock + takeTwo, "shop.lua:2:24 wrong-arguments"},
		"strict, surplus":         {lax + take + shop + "function S:buy() stock:take(1, 2) end", stock + take, "shop.lua:2:24 wrong-arguments"},
		"lenient, surplus":        {lax + takeTwo + shop + "function S:buy() stock:take(1, 2) end", lax + take, ""},
		"lost prototype":          {stock + shop + "function S:open(name) object(name, 'stock') end", "== stock.lua\n", "shop.lua:2:23 missing-export"},
		"module's function":       {money + usesIt + "function S.query:f() return money.round(1) end", "== money.lua\nreturn {}", "shop.lua:3:35 broken-call"},
		"module's field":          {money + usesIt + "function S.query:f() return money.rates.eur end", "== money.lua\nreturn {rates = {}}", "shop.lua:3:41 missing-export"},
		"module's table":          {money + usesIt + "function S.query:f() return money.rates.eur end", "== money.lua\nreturn {}", "shop.lua:3:35 missing-export"},
		"field with default":      {money + usesIt + "function S.query:f() return money.rates.eur or 1 end", "== money.lua\nreturn {rates = {}}", ""},
		"field compared":          {money + usesIt + "function S.query:f(n) return money.rates.eur ~= n end", "== money.lua\nreturn {rates = {}}", "shop.lua:3:42 missing-export"},
		"field tested":            {money + usesIt + "function S.query:f() return money.rates.eur ~= nil, type(money.round) ~= 'nil' end", "== money.lua\nreturn {rates = {}}", ""},
		"opts out":                {stock + takeTwo, lax + takeTwo, ""},
		"timer's method":          {stock + release, stock, "stock.lua:1:1 broken-timer"},
		"timer, fewer":            {stock + release, stock + hold + "function S.replicated:release(id) end", ""},
		"timer, more":             {stock + release, stock + hold + "function S.replicated:release(id, since, why) end", ""},
		"timer, strict":           {stock + release, stock + hold + "---@param id string\nfunction S.replicated:release(id) end", "stock.lua:1:1 broken-timer"},
		"timer, shifted":          {stock + release, stock + hold + "function S.replicated:release(shop, id, since) end", "stock.lua:1:1 broken-timer"},
		"timer, varargs":          {stock + hold + "function S.replicated:release(...) end", stock + hold + "function S.replicated:release(shop, ...) end", "stock.lua:1:1 broken-timer"},
		"no migrate":              {stock, version2, "stock.lua:1:1 no-migrate"},
		"no migrate, silenced":    {stock, "== stock.lua\nlocal S = object('stock', {version = 2}) -- syncsh: ignore no-migrate", ""},
		"unused parameter":        {stock, version2 + "function S:migrate(from, _to) end", ""},
		"deleted code":            {shop, stock + "-- syncsh: ignore unused-cursor", ""},
		"forgotten field":         {stock, version2 + "function S:init() self.n = 0 end\nfunction S:migrate() end", "stock.lua:2:1 unmigrated-field"},
		"LDoc's prose":            {stock, stock + "-- @param n the amount\n" + take, ""},
		"a type after two dashes": {stock, stock + "-- @param n integer\n" + take, "stock.lua:2:3 bad-annotation"},
		"returns true":            {stock, version2 + "function S:migrate() return true end", ""},
		"init twice":              {shop, stock + "function S:init() end\nfunction S:init() end", "stock.lua:3:12 defined-twice"},
		"stray index word":        {shop, "== stock.lua\nobject('stock', {indexes = {t = {i = {'a', 'folded'}}}})", "stock.lua:1:1 stray-index-word"},
		"field named desc":        {shop, "== stock.lua\nobject('stock', {indexes = {t = {i = {'desc', 'a'}, j = {'a desc', 'desc'}}}})", ""},
		"hidden require":          {money, shop + "local money = require('mon' .. 'ey')", "shop.lua:1:1 hidden-require"},
		"unknown code":            {shop, stock + "-- syncsh: ignore nothing", "stock.lua:2:1 unknown-code"},
		"type in a module":        {"== money.lua\n---@alias Cents integer\nreturn {}\n", usesIt + "---@param n Cents\nfunction S.query:f(n) end", ""},
		"type in a user":          {money + usesIt + "---@alias Cents integer\n", "== money.lua\n---@alias Price Cents\nreturn {}", ""},
	} {
		m := luafsm.NewCurrent(luafsm.Options{})
		if r := apply(m, command.AppendDeploy(nil, 0, 0, scriptsOf(c.before))); r.Code != command.CodeOK {
			t.Fatalf("%s: %s", name, r.Message)
		}
		apply(m, command.AppendCall(nil, 0, 0, "stock", "hold", codec.AppendString(codec.AppendArrayLen(nil, 1), "a")))
		trial := m.Try(command.AppendDeploy(nil, 0, 0, scriptsOf(c.after)), 0, true)
		report, err := command.ReadReport(decode(trial.Result))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		report, _, errors := Deploy(&trial, scriptsOf(c.after), report)
		var got []string
		for _, d := range diag.InReport(report) {
			got = append(got, fmt.Sprintf("%s:%d:%d %s", d.File, d.Line, d.Col, d.Code))
		}
		if strings.Join(got, ", ") != c.want || len(errors) > 0 {
			t.Errorf("%s: got %q and the errors %v, want %q", name, report, errors, c.want)
		}
	}
}

// A deploy of a whole project is checked as far as its changes reach.
func TestAffected(t *testing.T) {
	const project = "== a.lua\nlocal A = object 'a' function A.query:f() return b:f() end\n" +
		"== b.lua\nlocal B = object 'b' function B.query:f() return c:f() end -- edit\n" +
		"== c.lua\nlocal C = object 'c' function C.query:f() return d:f() end\n" +
		"== d.lua\nlocal D = object 'd' function D.query:f() end\n"
	m := luafsm.NewCurrent(luafsm.Options{})
	apply(m, command.AppendDeploy(nil, 0, 0, scriptsOf(project)))
	for edit, want := range map[string]string{"-- edit": "", "-- edited": "a.lua b.lua c.lua ", "error('fails')": "b.lua "} {
		next := scriptsOf(strings.Replace(project, "-- edit", edit, 1))
		trial := m.Try(command.AppendDeploy(nil, 0, 0, next), 0, false)
		got := ""
		for _, s := range Affected(&trial, next) {
			got += s.Name + " "
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", edit, got, want)
		}
	}
}

// BenchmarkDeploy compares the parts of the leader's dry run, for an edit of a script that is near
// the limit on tokens. Calls wait for Try, but not for Deploy.
func BenchmarkDeploy(b *testing.B) {
	var source strings.Builder
	source.WriteString("local O = object 'big'\nfunction O:init() self.rows = {} end\n")
	for i := range 500 {
		fmt.Fprintf(&source, `---@param k string
---@param n integer
function O.replicated:m%d(k, n)
  local r = self.rows[k] or {n = 0}
  if n < 0 then error("negative " .. k) end
  for i = 1, n do r.n = r.n + math.floor(i / 2) end
  self.rows[k] = r
  emit("changed", k, r.n)
  return r.n
end
`, i)
	}
	m := luafsm.NewCurrent(luafsm.Options{})
	deploy(m, "big.lua", source.String())
	edited := []command.Script{{Name: "big.lua", Source: source.String() + "-- edited"}}
	try := func() luafsm.Trial { return m.Try(command.AppendDeploy(nil, 0, 0, edited), 0, false) }
	trial := try()
	if len(trial.Before.Scripts()) != 1 || len(trial.After.Scripts()) != 1 {
		b.Fatalf("the deploy failed: %q", trial.Result)
	}
	b.Run("Try", func(b *testing.B) {
		for b.Loop() {
			try()
		}
	})
	b.Run("Deploy", func(b *testing.B) {
		for b.Loop() {
			Deploy(&trial, edited, nil)
		}
	})
}

// BenchmarkDeployBuiltins measures the linter's part of deploying all built-in objects.
func BenchmarkDeployBuiltins(b *testing.B) {
	all := scripts.All()
	trial := luafsm.NewCurrent(luafsm.Options{}).Try(command.AppendDeploy(nil, 0, 0, all), 0, false)
	for b.Loop() {
		Deploy(&trial, all, nil)
	}
}
