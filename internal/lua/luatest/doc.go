// Package luatest tests syncsh's conformance to Lua, and contains only tests. Random programs,
// regression cases, library expressions and Lua's own test suite each run as a replicated call, as
// a query and as client code, and must give the same results as real Lua.
//
// differences_test.go lists the deliberate differences from Lua 5.1, with reasons.
// places_test.go runs a script in each environment; program_test.go generates programs.
package luatest
