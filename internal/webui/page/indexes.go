package page

import (
	"context"

	"github.com/syncsh/syncsh/internal/catalog"
	"github.com/syncsh/syncsh/internal/command"
)

// indexes describes each of an object's declared indexes.
func (c *Console) indexes(ctx context.Context, object string) (texts []string, err error) {
	query := func(q []byte) (command.Result, error) { return c.timeline.query(ctx, q) }
	list, err := catalog.Indexes(query, object)
	for _, ix := range list {
		texts = append(texts, ix.String())
	}
	return texts, err
}
