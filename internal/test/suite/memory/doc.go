// Package memory overloads nodes that have little memory. It must run alone.
package memory
