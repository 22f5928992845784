package signature

import "slices"

// editorParent is the parent with which a schema tells LuaLS the type of self in replicated methods and queries, as in
// "---@class Shop: syncsh.Object<Shop>". Only editors have its declaration, and it adds no field.
const editorParent = "syncsh.Object"

// dropEditorParent removes that parent from all classes.
func (p *project) dropEditorParent() {
	for _, declarations := range p.declared {
		for _, d := range declarations {
			parents := len(d.parents)
			d.parents = slices.DeleteFunc(d.parents, isEditorParent)
			if len(d.parents) < parents {
				d.used = slices.DeleteFunc(d.used, func(u use) bool { return u.name == editorParent })
			}
		}
	}
}

func isEditorParent(t Type) bool { return t.Kind == Named && t.Text == editorParent }
