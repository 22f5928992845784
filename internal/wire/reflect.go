//go:build !playground

package wire

import "github.com/vmihailenco/msgpack/v5"

// A node's status is the only message that is encoded by reflection.

func marshal(s *NodeStatus) ([]byte, error)   { return msgpack.Marshal(s) }
func unmarshal(b []byte, s *NodeStatus) error { return msgpack.Unmarshal(b, s) }
