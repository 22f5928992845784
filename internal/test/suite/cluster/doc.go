// Package cluster kills, pauses, fills, secures and replaces real nodes, and checks what survives.
package cluster
