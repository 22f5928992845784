package sqlquery

// This file keeps the copies of one query for the next.
//
// A log index identifies a state of the cluster. The next query selects its version as any other does, which also
// checks its permissions, and uses the copies only if they have that index. It uses either them or new ones, never both.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/syncsh/syncsh/internal/cli/scan"
	"github.com/syncsh/syncsh/internal/cli/sqlschema"
	"github.com/syncsh/syncsh/internal/command"
)

// keptBytesMin is how much a query must copy to replace the kept copies. So a quick lookup leaves them alone.
const keptBytesMin = scan.PageBytes / 2

// errNotKept starts a query over in a new database.
var errNotKept = errors.New("the kept copies don't have what the query needs")

// A keeper holds the database of an earlier query on the same cluster, without its views. The zero value holds none.
type keeper struct {
	conn   *sqlite3.Conn
	copies map[tableName]wholeCopy
}

// A wholeCopy describes a stored table that has all rows.
type wholeCopy struct {
	table   table // before it had a view
	index   uint64
	members []string
	path    command.Path
	filled  [firstFieldAt]bool // by position, whether a column that is no field has its values
}

// discard may be called on a nil keeper.
func (k *keeper) discard() {
	if k != nil && k.conn != nil {
		k.conn.Close() // it has nothing to save
		*k = keeper{}
	}
}

// mayServe reports whether a query may be tried on the kept database. One that names a stored table, or one of
// SQLite's own, must not see what earlier queries have left.
func (k *keeper) mayServe(ts tokens) bool {
	return k != nil && k.conn != nil && !slices.ContainsFunc(ts, func(t token) bool {
		name := sqlschema.Folded(t.text)
		return strings.HasPrefix(name, storedPrefix) || strings.HasPrefix(name, "sqlite_") || strings.HasPrefix(name, "pragma_")
	})
}

// connect sets d.conn.
func (d *database) connect(ctx context.Context) (err error) {
	if !d.reuses {
		d.copies = map[tableName]wholeCopy{}
		d.conn, err = open(ctx)
		return err
	}
	d.conn = d.keeper.conn
	d.copies = d.keeper.copies
	*d.keeper = keeper{}
	d.conn.SetInterrupt(ctx)
	return nil
}

// disconnect passes the database to the keeper if a later query may use it, and otherwise closes it.
// The argument is false after a panic.
func (d *database) disconnect(returned bool) {
	isWorthKeeping := d.keeper != nil && (d.reuses || d.copiedBytes >= keptBytesMin) && canSpill()
	isUsable := returned && !d.spoiled && d.conn.GetAutocommit()
	if isWorthKeeping && isUsable && len(d.copies) > 0 && d.dropViews() == nil {
		d.keeper.discard()
		*d.keeper = keeper{d.conn, d.copies}
		return
	}
	d.conn.Close() // it has nothing to save
}

// dropViews leaves only the stored tables.
func (d *database) dropViews() error {
	d.conn.SetInterrupt(context.Background())
	script := fmt.Sprintf("drop table if exists main.%q;", fence)
	for _, t := range d.tables {
		script += fmt.Sprintf("drop view if exists temp.%s; drop view if exists %s;", quoted(t.name), t)
	}
	return errors.Join(d.conn.Exec(script), d.conn.SetAuthorizer(nil))
}

// noteCopy records a table that c has filled with all rows.
func (c *copier) noteCopy(members []string, path command.Path) {
	if c.table.unlisted || c.cursor.Index() == 0 {
		return
	}
	whole := wholeCopy{table: *c.table, index: c.cursor.Index(), members: members, path: path}
	whole.filled[keyAt] = c.needs(sqlschema.KeyColumn)
	whole.filled[valueAt] = c.keepsValues
	whole.filled[objectAt] = c.needs(sqlschema.ObjectColumn)
	c.copies[c.table.tableName] = whole
}

// reuseTable is like copyTable, in the kept database.
func (d *database) reuseTable(name tableName) error {
	whole, isKept := d.copies[name]
	if !isKept || !slices.Equal(whole.members, d.members(name.schema)) {
		return errNotKept
	}
	t := d.narrowed(whole)
	if t == nil {
		return errNotKept
	}
	shortcut, err := d.findShortcut(name)
	if err != nil {
		return err
	}
	if shortcut.mayNarrow() { // that is faster, and may give * other columns
		return errNotKept
	}
	for _, object := range whole.members {
		_, err := d.cursor.VisitPage(object, command.PageQuery{})
		if err != nil && !scan.IsNoObject(err) && !scan.IsDenied(err) { // a new copy reports a denial that lasts
			return err
		}
		if err != nil || d.cursor.Index() != whole.index {
			d.spoiled = true
			return errNotKept
		}
	}
	columns := d.nameColumns(t)
	if slices.Contains(columns, sqlschema.ValueColumn) && !whole.filled[valueAt] {
		return errNotKept
	}
	d.tables = append(d.tables, t)
	return d.finishTable(t, whole.path, columns, shortcut)
}

// narrowed returns the table that the query would have copied, or nil if a copy lacks one of its columns.
func (d *database) narrowed(whole wholeCopy) *table {
	if (d.needs(sqlschema.KeyColumn) && !whole.filled[keyAt]) || (d.needs(sqlschema.ObjectColumn) && !whole.filled[objectAt]) {
		return nil
	}
	t := whole.table
	for name := range t.skipped {
		if d.needs(name) {
			return nil
		}
	}
	t.fields = maps.Clone(t.fields)
	t.skipped = maps.Clone(t.skipped)
	for name := range t.fields {
		if !d.needs(name) {
			delete(t.fields, name)
			t.skipped[name] = true
		}
	}
	return &t
}
