package web

import (
	"github.com/syncsh/syncsh/internal/jsonvalue"
	"github.com/syncsh/syncsh/internal/lua/signature"
)

// A declared value implements jsonvalue.Shape using a type annotation.
type declared struct {
	signature.Type
	types signature.Types
}

// shapeOf returns the shape of t, or nil if t cannot be a table.
func shapeOf(t signature.Type, types signature.Types) jsonvalue.Shape {
	steps := stepsMax
	return tableShape(t, types, &steps)
}

// stepsMax limits the traversal of one type, because aliases may be cyclic.
const stepsMax = 100

// tableShape returns the shape of the table types among t's alternatives, or nil.
func tableShape(t signature.Type, types signature.Types, steps *int) jsonvalue.Shape {
	if *steps--; *steps < 0 {
		return nil
	}
	switch t.Kind {
	case signature.Named:
		return tableShape(types[t.Text], types, steps)
	case signature.Union:
		var tables alternatives
		for _, one := range t.Of {
			if s := tableShape(one, types, steps); s != nil {
				tables = append(tables, s)
			}
		}
		if len(tables) > 1 {
			return tables
		}
		if len(tables) == 1 {
			return tables[0]
		}
	case signature.List, signature.Map, signature.Record:
		return declared{t, types}
	}
	return nil
}

func (d declared) Form() jsonvalue.Form {
	switch d.Kind {
	case signature.List:
		return jsonvalue.ListForm
	case signature.Record:
		return jsonvalue.ObjectForm
	}
	switch d.types.Resolve(d.Of[0]).Kind {
	case signature.String:
		return jsonvalue.ObjectForm
	case signature.Integer, signature.Number, signature.Boolean:
		return jsonvalue.KeyedForm
	}
	return jsonvalue.AnyForm
}

func (d declared) Under(key any) jsonvalue.Shape {
	switch d.Kind {
	case signature.List:
		return shapeOf(d.Of[0], d.types)
	case signature.Map:
		return shapeOf(d.Of[1], d.types)
	}
	for _, f := range d.Fields {
		if f.Name == key {
			return shapeOf(f.Type, d.types)
		}
	}
	return nil
}

// alternatives is the shape of a union of tables. The first decides the form, and the first that
// declares a table under a key decides that one's.
type alternatives []jsonvalue.Shape

func (a alternatives) Form() jsonvalue.Form { return a[0].Form() }

func (a alternatives) Under(key any) jsonvalue.Shape {
	for _, one := range a {
		if s := one.Under(key); s != nil {
			return s
		}
	}
	return nil
}
