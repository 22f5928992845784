// Package dialect makes gopher-lua run client code with the numbers, strings and error messages of
// replicated code, and within a budget. Packages shell and records build their Lua states on it.
package dialect
