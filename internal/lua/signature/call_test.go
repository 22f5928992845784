package signature

import (
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// A parameter has the type that Read gives it, but other scripts are read only if they may declare it.
func TestParamsOfReadsFewScripts(t *testing.T) {
	for _, c := range []struct {
		declared string
		types    int
	}{{"string", 0}, {"Own", 2}, {"Required", 2}, {"Elsewhere", 3}} {
		m := command.Method{Name: "get", Params: []string{"id"}, Doc: "@param id " + c.declared, Line: 6}
		d := command.Description{
			Objects: []command.Object{{Name: "i", Prototype: "o", Script: "other.lua"}, {Name: "o", Script: "o.lua"}},
			Scripts: []command.Script{
				{Name: "ids.lua", Source: "---@alias Required string\nreturn {}"},
				{Name: "o.lua", Source: "require('ids')\n---@alias Own Required\n\nlocal O = object 'o'\n---@param id " + c.declared + "\nfunction O.query:get(id) end"},
				{Name: "other.lua", Source: "---@alias Elsewhere string\n\nobject('i', 'o')"},
			},
		}
		for _, object := range []string{"o", "i"} {
			s, types := ParamsOf(&d, object, m)
			if isString := types.Only(s.Param(0).Type, String); !isString || len(types) != c.types {
				t.Errorf("%s of %s: got string %v and %d types, want true and %d", c.declared, object, isString, len(types), c.types)
			}
		}
	}
}
