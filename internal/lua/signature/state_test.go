package signature

import (
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

func TestShapesOfRows(t *testing.T) {
	scripts := []command.Script{
		{Name: "other.lua", Source: "---@class Card\n---@field wrong string\n"},
		{Name: "model.lua", Source: "---@class Card\n---@field kind \"card\"\n---@field last integer\n"},
		{Name: "shop.lua", Source: `require "model"
---@class Box<T>
---@field item T

---@class Node
---@field next? Node

---@alias Payment Card|{kind: "cash", change?: number}

---@class Shop: syncsh.Object<Shop>
---@field payments table<integer, Payment>
---@field boxes Box<string>[]
---@field nodes (Node|nil)[]
---@field counts table<string, integer>
---@field loose table<string, table<string, number>>
---@field anything any
---@field name string
`},
	}
	shop, ok := ReadShape(scripts, command.Schema{Script: "shop.lua", Class: "Shop"})
	if !ok {
		t.Fatal("the class was not found")
	}
	for field, want := range map[string]struct {
		key, fields string
		open        bool
	}{
		"payments": {"integer", `{kind: "card"|"cash", last?: integer, change?: number}`, false},
		"boxes":    {"integer", "{item: string}", false},
		"nodes":    {"integer", "{next?: Node}", false},
		"counts":   {"string", "{}", false},
		"loose":    {"string", "{}", true},
		"anything": {"any", "{}", true},
		"name":     {"nil", "{}", false},
		"unknown":  {"nil", "{}", false},
	} {
		key, row := shop.At(field).Entries()
		fields := Type{Kind: Record, Fields: row.Fields()}.String()
		if key.Type.String() != want.key || fields != want.fields || row.IsOpen() != want.open {
			t.Errorf("%s: got %v %v %v, want %v", field, key.Type, fields, row.IsOpen(), want)
		}
	}
	if _, ok := ReadShape(scripts, command.Schema{Script: "shop.lua", Class: "Gone"}); ok {
		t.Error("an undeclared class was found")
	}
}

func TestCommentsOnFieldsAreNoObjectDoc(t *testing.T) {
	for doc, want := range map[string]string{
		"Above.\n@class Shop: syncsh.Object<Shop>\nBy id.\n@field a table\nNew.\n@field b table\nBelow.": "Above.\nBelow.",
		"@class Shop: syncsh.Object<Shop>\nBelow.":                                                       "Below.",
		"Above.\n@class Shop\nBy id.\n@field a table":                                                    "Above.\nBy id.",
	} {
		if got := Text(doc); got != want {
			t.Errorf("%q: got %q, want %q", doc, got, want)
		}
	}
}
