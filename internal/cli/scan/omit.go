package scan

// This file reads a table without the fields and records that the reader has no use for.

import (
	"errors"

	"github.com/syncsh/syncsh/internal/command"
)

// Pages calls yield for each page of the table at path, beginning with page, the first one for All(path).
// The records of the next page may lack the fields that yield returns.
func (c *Cursor) Pages(path command.Path, page command.TablePage, yield func(command.TablePage) (omit []string, err error)) error {
	return c.FilteredPages(path, page, func() command.PageFilter { return command.PageFilter{} }, yield)
}

// FilteredPages is like Pages, but the next page may also lack the records that the result of filter describes.
// That result may have at most command.RangesMax ranges, whose names must fit command.OmitBytesMax.
func (c *Cursor) FilteredPages(path command.Path, page command.TablePage, filter func() command.PageFilter,
	yield func(command.TablePage) (omit []string, err error)) error {
	for q := All(path); ; {
		omit, err := yield(page)
		if err != nil || !page.More {
			return err
		}
		if n := len(page.Entries); n > 0 {
			q.Key = page.Entries[n-1].Key
		}
		q.Omit = namesThatFit(omit)
		q.Filter = filter()
		q.Filter.Known = namesThatFit(q.Filter.Known)
		if page, err = c.Page(q); err != nil {
			return err
		}
	}
}

// namesThatFit returns as many names as a query can list.
func namesThatFit(names []string) (fitting []string) {
	for _, name := range names {
		if len(fitting) < command.OmitMax && len(name) <= command.OmitBytesMax {
			fitting = append(fitting, name)
		}
	}
	return fitting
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
