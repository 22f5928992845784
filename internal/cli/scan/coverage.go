package scan

import (
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

// ReadsAllOf asks the cluster whether the login may read a prototype and all its instances.
func (s Source) ReadsAllOf(prototype string) (bool, error) {
	r, err := s.Query(command.AppendUnreadable(nil, prototype), false)
	if err != nil {
		return false, err
	}
	values := codec.NewReader(r.Values)
	return values.Len() == 1 && !values.Bool(), nil
}
