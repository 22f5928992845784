package scan

// This file reads a table without the fields that the reader has no use for.

import (
	"errors"

	"github.com/syncsh/syncsh/internal/command"
)

// Pages calls yield for each page of the table at path, beginning with page, the first one for All(path).
// The records of the next page may lack the fields that yield returns.
func (c *Cursor) Pages(path command.Path, page command.TablePage, yield func(command.TablePage) (omit []string, err error)) error {
	for q := All(path); ; {
		omit, err := yield(page)
		if err != nil || !page.More {
			return err
		}
		if n := len(page.Entries); n > 0 {
			q.Key = page.Entries[n-1].Key
		}
		q.Omit = nil
		for _, name := range omit {
			if len(q.Omit) < command.OmitMax && len(name) <= command.OmitBytesMax {
				q.Omit = append(q.Omit, name)
			}
		}
		if page, err = c.Page(q); err != nil {
			return err
		}
	}
}

// EachWithout is like Each, but the records may lack the fields that unwanted has returned after an earlier page.
func (c *Cursor) EachWithout(path command.Path, page command.TablePage, unwanted func() []string, yield func(command.Entry) error) error {
	return c.Pages(path, page, func(page command.TablePage) ([]string, error) {
		for _, e := range page.Entries {
			if err := yield(e); err != nil {
				return nil, err
			}
		}
		return unwanted(), nil
	})
}

// Whole calls yield for the entries with the given keys, in their order, and with all fields. They must exist in the
// table at path. As in Each, the value of a table that is larger than a page is nil.
func (c *Cursor) Whole(path command.Path, keys [][]byte, yield func(command.Entry) error) error {
	for len(keys) > 0 {
		q := All(path)
		q.Keys = firstKeys(keys)
		page, err := c.Page(q)
		if err != nil {
			return err
		}
		if len(page.Entries) == 0 || len(page.Entries) > len(keys) {
			return errors.New("invalid response from the cluster: the page does not have the requested entries")
		}
		for _, e := range page.Entries {
			if err := yield(e); err != nil {
				return err
			}
		}
		keys = keys[len(page.Entries):]
	}
	return nil
}

// keysBytesMax keeps a query for several keys below any limit on the size of a request.
const keysBytesMax = 16 << 10

// firstKeys returns as many keys as one query should name.
func firstKeys(keys [][]byte) [][]byte {
	size := 0
	for i, key := range keys {
		size += len(key)
		if i == command.KeysMax || (i > 0 && size > keysBytesMax) {
			return keys[:i]
		}
	}
	return keys
}
