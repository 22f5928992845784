package page

import (
	"cmp"
	"context"
	"sync"

	"github.com/syncsh/syncsh/internal/builtin"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

// addExpiries sets the time at which each row expires, if the rows are keys of a kv. It reads the ttls
// from the state, where every release has them, since a kv of an older one has no method for that.
func (c *Console) addExpiries(ctx context.Context, object string, path command.Path, rows []row) error {
	if len(path) != 1 || keyText(path[0]) != "data" || len(rows) == 0 {
		return nil
	}
	_, o, err := c.catalog.object(ctx, c.client, object)
	if err != nil || builtInName(o) != "kv" {
		return err
	}
	read := func(path ...[]byte) ([]byte, error) {
		page, err := c.tableReader(object, path).query(ctx, command.PageQuery{})
		return page.Scalar, err
	}
	// The ttls are in milliseconds after the epoch, which is in seconds. The first ttl adds both.
	epoch, err := read(codec.AppendString(nil, "epoch"))
	if err != nil || kindOf(epoch) != kindNumber {
		return err
	}
	ttls := codec.AppendString(nil, builtin.Named("kv").Sweep.TTLField)
	errs := make([]error, len(rows))
	var reads sync.WaitGroup
	for i := range rows {
		reads.Go(func() {
			var expires []byte
			if expires, errs[i] = read(ttls, rows[i].encoded); errs[i] == nil && kindOf(expires) == kindNumber {
				rows[i].Expires = 1000*numberOf(epoch) + numberOf(expires)
			}
		})
	}
	reads.Wait()
	return cmp.Or(errs...)
}
