// Package manual runs the commands in README.md, the manual and examples/ verbatim.
package manual
