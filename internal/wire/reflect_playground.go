//go:build playground

package wire

import "errors"

// The playground's simulated nodes send no status. Merely importing the msgpack library would link
// most of it.

func marshal(*NodeStatus) ([]byte, error) { return nil, errors.ErrUnsupported }
func unmarshal([]byte, *NodeStatus) error { return errors.ErrUnsupported }
