// Package clients tests the generated Python, TypeScript and Go clients against real nodes.
package clients
