package replicate

// This file keeps the fields of --omit out of a copy.

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/cli/sqlschema"
	"github.com/syncsh/syncsh/internal/codec"
)

// addOmitted gives a value of --omit, such as shop.users.password, to its table among names.
func addOmitted(names []Name, text string) error {
	if field, err := parseName(text); err == nil {
		last := len(field.path) - 1
		i := slices.IndexFunc(names, func(n Name) bool {
			return n.schema == field.schema && slices.EqualFunc(n.path, field.path[:last], bytes.Equal)
		})
		if r := codec.NewReader(field.path[last]); i >= 0 && r.Peek() == codec.KindString {
			names[i].omitted = append(names[i].omitted, r.String())
			return nil
		}
	}
	return clierr.Usagef("--omit %s: expected one of the tables and a field of its rows, as in %s.password", text, names[0].text)
}

// withoutOmitted removes the omitted fields from a row's value, before any column sees it.
func (n Name) withoutOmitted(value []byte) []byte {
	r := codec.NewReader(value)
	if n.omitted == nil || value == nil || r.Peek() != codec.KindMap {
		return value
	}
	var kept []byte
	count := 0
	for range r.MapLen() {
		key := r.Raw()
		field := r.Raw()
		if name := codec.NewReader(key); name.Peek() != codec.KindString || !slices.Contains(n.omitted, name.String()) {
			kept = append(append(kept, key...), field...)
			count++
		}
	}
	return append(codec.AppendMapLen(nil, count), kept...)
}

// checkOmitted refuses to copy a field that the user meant to omit: one whose name is misspelt or has changed, or,
// unless the copy may be replaced, one that an earlier command omitted. A standby might lack the flag.
func (t *table) checkOmitted(replace bool) error {
	if !t.exists {
		return nil
	}
	for _, field := range t.omitted {
		if !sqlschema.DeclaresField(t.class, t.path, field) {
			return refusef("--omit: no schema declares the field %q for the rows of %s", field, t.text)
		}
	}
	for _, field := range t.withheld {
		_, hasColumn := t.fields[field]
		if (hasColumn || t.value > 0) && !slices.Contains(t.omitted, field) && !replace {
			return refusef("%s was copied without the field %q; pass --omit for it, or --replace to copy it", t.relation(), field)
		}
	}
	return nil
}

// addOmittedColumn upgrades a statusTable that was created before it had that column, if this job needs it.
func (g *target) addOmittedColumn() error {
	if !slices.ContainsFunc(g.tables, func(t *table) bool { return t.omitted != nil || t.withheld != nil }) {
		return nil
	}
	exists, err := g.value("select attname from pg_attribute where attrelid = $1::regclass and attname = 'omitted'", statusTable)
	if err != nil || exists != "" {
		return err
	}
	return g.run("alter table " + statusTable + " add omitted jsonb")
}

// recordOmitted records, in the round's transaction, which fields a table lacks.
func (g *target) recordOmitted(t *table) error {
	if !t.exists || slices.Equal(t.omitted, t.withheld) {
		return nil
	}
	t.withheld = t.omitted
	return g.recordWithheld(t)
}

func (g *target) recordWithheld(t *table) error {
	_, err := g.exec("update "+statusTable+" set omitted = nullif($2::jsonb, 'null') where relation = $1::regclass", t.relation(), jsonList(t.withheld))
	return err
}

func jsonList(items []string) string {
	text, _ := json.Marshal(items) // strings can't fail
	return string(text)
}
