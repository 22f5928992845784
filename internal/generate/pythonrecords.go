package generate

import (
	"fmt"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/lua/signature"
)

// pyRecord writes a TypedDict in the functional syntax, which allows any field name.
func pyRecord(c *client, class string, fields []signature.Field) {
	var required, optional []signature.Field
	for _, f := range fields {
		if c.types.MayBeNil(f) { // a nil field is absent from a table
			optional = append(optional, f)
		} else {
			required = append(required, f)
		}
	}
	record := pyTypedDicts{c, class, c.sent[identityOf(fields)]}
	switch {
	case len(optional) == 0:
		record.write(class, required, "True")
	case len(required) == 0:
		record.write(class, optional, "False")
	default: // NotRequired needs Python 3.11
		record.write("_"+class+"Required", required, "True")
		record.write("_"+class+"Optional", optional, "False")
		fmt.Fprintf(c, "\n\nclass %s(_%[1]sRequired, _%[1]sOptional):\n    pass\n", class)
	}
}

// pyTypedDicts writes the TypedDicts that a record consists of.
type pyTypedDicts struct {
	c     *client
	class string
	// sent is set if the record occurs in a parameter. Its optional fields then accept None. A
	// result never has None there, so other records spare their readers that test.
	sent bool
}

func (r pyTypedDicts) write(name string, fields []signature.Field, total string) {
	fmt.Fprintf(r.c, "\n\n%s = TypedDict(\n    \"%[1]s\",\n    {\n", name)
	for _, f := range fields {
		typ := r.c.typeAt(r.class+"_"+f.Name, f.Type)
		if r.sent && f.Optional && typ != "Any" {
			typ += " | None"
		}
		fmt.Fprintf(r.c, "        %s: %s,\n", quoted(f.Name), quoted(typ))
	}
	fmt.Fprintf(r.c, "    },\n    total=%s,\n)\n", total)
}

// pyInline names an inline record after its place, as in Orders_put_row, and queues it for output.
// No class of an object or an annotation has such a name.
func pyInline(c *client, record signature.Type) string {
	if len(record.Fields) == 0 || len(record.Of) > 0 {
		return "dict[str, Any]"
	}
	key := c.place + " " + identityOf(record.Fields)
	if c.records[key] == "" {
		c.records[key] = c.unused(strings.Join(word.FindAllString(c.place, -1), "_"))
		c.types[key] = signature.Type{Kind: signature.Record, Fields: uniqueFields(record.Fields)}
		c.order = append(c.order, key)
	}
	return c.records[key]
}

// uniqueFields returns the first field of each name.
func uniqueFields(fields []signature.Field) (unique []signature.Field) {
	for _, f := range fields {
		if !slices.Contains(fieldNames(unique), f.Name) {
			unique = append(unique, f)
		}
	}
	return unique
}

func identityOf(fields []signature.Field) string {
	return signature.Identity(signature.Type{Kind: signature.Record, Fields: fields})
}
