// Package schema checks the state of an object against a class of its annotations.
//
// Every table in such a state has exactly one table type. It follows from the type of its parent, its key and, in a
// union, one field of its own: the tag. So a write is checked without reading the rest of its row.
//
// A [Compiler] turns annotations into a [Type]. A [Checker] then checks each commit: [Checker.Writes] goes through its
// undo log, and [Checker.Scan] through data whose type has changed.
//
// What this package accepts, its messages and its charges are part of the machine version. The forms that readers
// get (forms.go) are not.
package schema
