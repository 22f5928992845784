// Package large runs clusters with ten million records, and with a state of twice their memory.
// It needs 20 GiB of memory and of disk, and must run alone.
package large
