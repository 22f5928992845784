package generate

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Code generators name a type after each schema, shared response, shared parameter and title, all in
// one namespace and in their language's style. So the response "problem" would collide with a class
// Problem. The user's name stays, and ours gives way.

// typeNames is a set of names that ignores case and punctuation.
type typeNames map[string]bool

var withoutPunctuation = strings.NewReplacer("_", "", "-", "", ".", "")

func foldName(name string) string { return strings.ToLower(withoutPunctuation.Replace(name)) }

// typeNamesOf returns the names of the classes and aliases among schemas.
func typeNamesOf(schemas map[string]any) typeNames {
	names := typeNames{}
	for name := range schemas {
		if components[name] == nil {
			names[foldName(name)] = true
		}
	}
	return names
}

// avoid returns name, with a prefix if it is in the set.
func (names typeNames) avoid(name string) string {
	for names[foldName(name)] {
		name = "syncsh_" + name
	}
	return name
}

// marshal renames the built-in components that collide with a class or alias, and returns the document as JSON.
func (doc *document) marshal() ([]byte, error) {
	taken := typeNamesOf(doc.Components["schemas"])
	references := map[string]string{} // from old to new
	for _, kind := range []string{"schemas", "responses", "parameters"} {
		section := doc.Components[kind]
		for _, name := range slices.Collect(maps.Keys(section)) {
			isBuiltIn := kind != "schemas" || components[name] != nil
			if free := taken.avoid(name); isBuiltIn && free != name {
				section[free] = section[name]
				delete(section, name)
				references[referenceJSON(kind, name)] = referenceJSON(kind, free)
			}
		}
	}
	// Documents share their fixed operations, so the references change only in the text. A string
	// can't contain one, because its quotes would be escaped.
	text, err := doc.text()
	for old, renamed := range references {
		text = bytes.ReplaceAll(text, []byte(old), []byte(renamed))
	}
	return text, err
}

func referenceJSON(kind, name string) string {
	return fmt.Sprintf(`"$ref":"#/components/%s/%s"`, kind, name)
}
