package scan

// The built-in ledger converts the payments of its earlier versions in the background. Until that ends, a report on its
// table payments would be wrong.

import (
	"bytes"
	"fmt"

	"github.com/syncsh/syncsh/internal/builtin/ledger"
	"github.com/syncsh/syncsh/internal/builtin/stored"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

var paymentsKey = codec.AppendString(nil, ledger.Payments)

// RequireComplete returns an error if a path is that of a ledger's payments, and those are being converted in the
// cursor's version. For such a path, it selects and retains that version.
func (c *Cursor) RequireComplete(path command.Path) error {
	if len(path) != 1 || !bytes.Equal(path[0], paymentsKey) {
		return nil
	}
	if _, err := c.Retain(c.object); err != nil {
		return err
	}
	left, converting, err := unconverted(c.page)
	if err == nil && converting {
		return fmt.Errorf("%s.payments is incomplete while the ledger converts its older payments, %d left; try again later, or see 'syncsh timers' if that number stays",
			c.object, left)
	}
	return err
}

// Unconverted reports whether an object is a ledger that is converting its payments, and how many are left.
func (s Source) Unconverted(object string) (left int, converting bool, err error) {
	return unconverted(func(q command.PageQuery) (command.TablePage, error) {
		q.Object = object
		return s.Peek(q)
	})
}

func unconverted(query func(command.PageQuery) (command.TablePage, error)) (left int, converting bool, err error) {
	left, converting = ledger.Converting(stored.Query(query, &err))
	return left, converting, err
}
