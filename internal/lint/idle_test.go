package lint

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/diag"
)

func TestIdleRules(t *testing.T) {
	const (
		plain  = "local Shop = object 'shop'\n"
		typed  = "local Shop = object('shop', {schema = 'Shop'})\n"
		class  = "---@class Shop: syncsh.Object<Shop>\n"
		spend  = "\nfunction Shop.replicated:spend(cents) end"
		unique = "local Shop = object('shop', {indexes = {users = {by_email = {'email', unique = true}}}})\n"
		firing = "local Shop = object('shop', {indexes = {carts = {by_end = {'ends', fire = 'expire'}}}})\n"
	)
	for _, c := range []struct{ source, want, advised string }{
		{plain + "---@param cents integer > 0" + spend, "not '> 0'", plain + "---@param cents integer # > 0" + spend},
		{plain + "---@param cents integer>=1" + spend, "not '>=1'", ""},
		{plain + "---@param cents string ~= ''" + spend, "only the type", ""},
		{"---@alias Cents integer > 0\n\n" + plain + "---@param cents Cents" + spend, "@alias", ""},
		{"---@class Row\n---@field n integer < 9\n\n" + class + "---@field rows Row[]\n" + typed, "not '< 9'", ""},
		{class + "---@field private hashes string[]\n" + typed, "'private' hides nothing", class + "---@field hashes string[]\n" + typed},
		{"---@class Row\n---@field protected pin string\n\n" + class + "---@field rows Row[]\n" + typed, "'protected'", ""},
		{class + "---@field n integer\n" + plain, `schema = "Shop"`, class + "---@field n integer\n" + typed},
		{"---@class Shop\n---@field n integer\n" + plain, `schema = "Shop"`, ""},
		{unique + "function Shop:init() self.user = {} end -- users", "the table users", unique + "function Shop:init() self.users = {} end"},
		{firing + "function Shop:init() self.cart = {} end", "the table carts", firing + "function Shop:init() self.carts = {} end"},

		{plain + "---@param cents integer at least 1, so > 0" + spend, "", ""},
		{plain + "---@param cents integer 1..5" + spend, "", ""},
		{plain + "---@param cents? number (0..1)" + spend, "", ""},
		{plain + "---@param cents integer[] [3, 4] for example" + spend, "", ""},
		{plain + "---@param cents integer 0 for none" + spend, "", ""},
		{plain + "---@param cents integer -- > 0" + spend, "", ""},
		{plain + "---@param n integer > 0\nlocal function helper(n) end", "", ""},
		{"local Shop = object('shop', {strict = false})\n---@param cents integer > 0" + spend, "", ""},
		{"---@class Cursor\n---@field private at integer >= 1\n\n" + class + "---@field private boolean\n---@field public n integer\n" + typed, "", ""},
		{"---@class Row\n---@field n integer\n" + plain, "", ""},
		{class + plain, "", ""},
		{class + "---@field n integer\nlocal Shop = object('shop', require('options'))", "", ""},
		{unique + "function Shop.replicated:add(name) self['users'] = {} end", "", ""},
	} {
		if got := idleRulesIn(c.source); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s\ngot %q, want %q", c.source, got, c.want)
		}
		if got := idleRulesIn(c.advised); got != "" {
			t.Errorf("%s\nfollows the advice, but got %q", c.advised, got)
		}
	}
}

func idleRulesIn(source string) (texts string) {
	for _, d := range Warnings(scriptsOf("== shop.lua\n" + source)) {
		if d.Code == diag.IdleRule {
			texts += d.Text
		}
	}
	return texts
}
