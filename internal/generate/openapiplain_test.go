package generate

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/internal/shell/shelltest"
)

// plainDocument returns the plain document for an object with the method f(params).
func plainDocument(t *testing.T, annotations, params string) string {
	t.Helper()
	source := "---@class Row\n---@field next? Row\n---@field id integer\n\nlocal T = object 't'\n" + annotations + "\nfunction T.replicated:f(" + params + ") end"
	f := shelltest.New()
	if _, _, err := f.Deploy(t.Context(), []command.Script{{Name: "t.lua", Source: source}}); err != nil {
		t.Fatal(err)
	}
	d := f.Description()
	o, _ := d.Object("t")
	text, err := PlainOpenAPI([]command.Object{o}, signature.Read(&d), "/", "test")
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestPlainOpenAPI(t *testing.T) {
	for _, c := range []struct{ annotations, params, want string }{
		{"", "", `"/v1/call/{object}/f":`},
		{"", "", `"session":{"format":"int64"`},
		{"", "", `"values":{"items":{},`},
		{"---@param x string", "x", `"properties":{"x":{"type":"string"}},"required":["x"]`},
		{"---@param x? number", "x", `{"x":{"format":"double","type":"number"}},"title":"f_arguments"`},
		{`---@param x "a"|"b"`, "x", `"x":{"enum":["a","b"],"type":"string"}`},
		{`---@param x 1|2`, "x", `"x":{"enum":[1,2],"format":"int64","type":"integer"}`},
		{`---@param x "a"|string`, "x", `"x":{"type":"string"}`},
		{"---@param x string|number", "x", `"x":{}`},
		{"---@param x table<integer, string>", "x", `"x":{}`},
		{"---@param x table<string, string[]>", "x", `"x":{"additionalProperties":{"items":{"type":"string"},"type":"array"}`},
		{"---@param x Row", "x", `"Row":{"properties":{"id":{"format":"int64","type":"integer"},"next":{"$ref":"#/components/schemas/Row"}}`},
		{"---@param ... string", "...", `"schema":{"items":{"nullable":true,"type":"string"},"type":"array"}`},
		{"---@return string\n---@return string", "", `"values":{"items":{"type":"string"},`},
		{"---@return string\n---@return number", "", `"values":{"items":{},`},
		{"---@return Row?", "", `"values":{"items":{"allOf":[{"$ref":"#/components/schemas/Row"}],"nullable":true},`},
	} {
		text := plainDocument(t, c.annotations, c.params)
		if !strings.Contains(text, c.want) {
			t.Errorf("%q: the document lacks %s:\n%s", c.annotations, c.want, text)
		}
		for _, unwanted := range []string{"prefixItems", "anyOf", `"null"`, `"const"`, "$bytes", "$number", "$map", "event-stream"} {
			if strings.Contains(text, unwanted) {
				t.Errorf("%q: the document has %s", c.annotations, unwanted)
			}
		}
	}
}
