// Package luatext converts between Lua values, their encoding and text. It formats values, errors,
// logged commands, dry runs and traces for people, and parses constants. It runs no Lua, and builds
// for js/wasm.
//
// Tables are read and written through package luatable. A userdata is printed with the String method
// of its value.
//
// Start with value.go for the encoding, format.go for text on one line, and pretty.go for terminals.
// view.go lets large tables be printed without decoding them.
package luatext
