package catalog

import (
	"github.com/syncsh/syncsh/internal/command"
)

// Rules returns the rules of the deployed scripts.
func Rules(query QueryFunc) ([]command.Rules, error) {
	r, err := query(command.AppendListRules(nil))
	if err != nil {
		return nil, err
	}
	return command.DecodeRules(r.Values)
}
