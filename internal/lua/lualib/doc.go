// Package lualib implements the pure functions underlying the Lua standard library:
// numbers, patterns, formatting, strings, math, JSON and sorting.
//
// # Guarantees
//
// A function's result, error and charges depend only on its arguments, not on the
// architecture, locale, process or time. Floating-point code is written to prevent fused
// multiply-add, and avoids the functions of package math whose precision varies by
// platform.
//
// No argument makes a function panic, recurse in proportion to its input, or work without
// charging. Work that grows with the input is charged to a Meter in advance, or at most
// meterBatch steps late.
//
// # Caller's obligations
//
// The package knows nothing of Lua states or tables. The caller converts arguments, names
// them in errors, and enforces its own limit on string length; Meter.Bytes bounds the total
// that one call allocates. Functions without a Meter take at most linear time in the length
// of their arguments, for which the caller must charge.
//
// # Where to start reading
//
// meter.go has the budget and the errors, pattern.go the pattern functions, and dd.go the
// arithmetic that math.go is built on.
package lualib
