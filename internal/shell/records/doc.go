// Package records filters, sorts and counts the entries of a table, for .table and the web console.
//
// Its criteria are Lua expressions that may come from a link. They run in a Lua state of their own,
// which reaches only the record (expression.go). search.go defines Search, and clauses.go parses the
// clauses of .table.
package records
