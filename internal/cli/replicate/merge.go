package replicate

// This file moves the staged rows into the tables. PostgreSQL writes only those that differ.

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"
)

// commit ends a round. The tables then have a cluster's rows at an index, which was the latest at the given time.
func (g *target) commit(cluster string, index uint64, latestAt time.Time) error {
	for _, t := range g.tables {
		if err := g.merge(t); err != nil {
			return fmt.Errorf("%s: %w", t.text, err)
		}
	}
	for _, t := range g.tables {
		if err := g.recordIndex(t, cluster, index, latestAt); err != nil {
			return err
		}
		t.cluster = cluster
		t.current = true
		t.scanned = nil
	}
	g.open = false
	return g.run("commit")
}

func (g *target) merge(t *table) error {
	if !t.exists { // its object was dropped, so only the target knows the columns
		if t.current {
			return nil
		}
		return g.count(&t.report.Deleted, "delete from "+t.relation())
	}
	if !t.current {
		if err := g.alter(t); err != nil {
			return err
		}
	}
	if err := g.mergeScanned(t); err != nil {
		return err
	}
	// The changed rows are never older than the scanned ones, so they come last.
	return g.mergeChanged(t)
}

func (g *target) mergeScanned(t *table) error {
	if t.isNew() {
		t.report.Written = t.scannedRows.rows
		return g.run(fmt.Sprintf("alter table %s add primary key (%s)", t.relation(), t.keyList()), "analyze "+t.relation())
	}
	if t.scanned == nil {
		return nil
	}
	if err := g.run(fmt.Sprintf("analyze %s (%s)", t.scannedRows.name, t.keyList())); err != nil {
		return err
	}
	sql := fmt.Sprintf("delete from %s t where not exists (select from %s s where %s)", t.relation(), t.scannedRows.name, t.sameKey())
	var args []string
	if t.coversInstances() && t.current { // a session's first round also removes the objects that it has never seen
		objects, _ := json.Marshal(slices.Collect(maps.Keys(t.scanned))) // strings can't fail
		sql += " and _object = any(array(select jsonb_array_elements_text($1)))"
		args = []string{string(objects)}
	}
	if err := g.count(&t.report.Deleted, sql, args...); err != nil {
		return err
	}
	return g.upsert(t, t.scannedRows.name, "true")
}

func (g *target) mergeChanged(t *table) error {
	if t.changedRows.rows == 0 {
		return nil
	}
	latest := fmt.Sprintf("(select distinct on (%s) * from %s order by %[1]s, _order desc)", t.keyList(), t.changedRows.name)
	if err := g.count(&t.report.Deleted, fmt.Sprintf("delete from %s t using %s s where s._gone and %s", t.relation(), latest, t.sameKey())); err != nil {
		return err
	}
	return g.upsert(t, latest, "not s._gone")
}

// upsert writes those rows of a stage that meet a condition, unless the table has them.
func (g *target) upsert(t *table, from, condition string) error {
	others := t.columns[t.keys:]
	equal := fmt.Sprintf("select from %s t where %s and row(%s) is not distinct from row(%s)",
		t.relation(), t.sameKey(), list(others, "t.NAME", ", "), list(others, "s.NAME", ", "))
	sql := fmt.Sprintf("insert into %s (%s) select %[2]s from %s s where %s and not exists (%s) on conflict (%s) do update set %s",
		t.relation(), t.scannedRows.columns, from, condition, equal, t.keyList(), list(others, "NAME = excluded.NAME", ", "))
	return g.count(&t.report.Written, sql)
}

func (l *layout) keyList() string { return list(l.columns[:l.keys], "NAME", ", ") }

// sameKey returns the condition that the rows t and s have the same key.
func (l *layout) sameKey() string { return list(l.columns[:l.keys], "t.NAME = s.NAME", " and ") }

// alter gives a table its layout. It never drops a column, because views and indexes may depend on it.
func (g *target) alter(t *table) error {
	name := t.relation()
	r, err := g.exec("select attname, format_type(atttypid, atttypmod) from pg_attribute where attrelid = $1::regclass and attnum > 0 and not attisdropped", name)
	if err != nil {
		return err
	}
	types := map[string]string{}
	for _, row := range r.Rows {
		types[string(row[0])] = string(row[1])
	}
	statements := []string{"set local lock_timeout = '5s'"} // while it waits for a long query, all readers wait
	for i, c := range t.columns {
		isOwn := slices.Contains(t.created, c.name)
		switch was := types[c.name]; {
		case was == "":
			statements = append(statements, fmt.Sprintf("alter table %s add %s %s", name, quoted(c.name), typeNames[c.kind]))
		case !isOwn && !t.isNew():
			return refusef("the column %s was not created by 'syncsh replicate'; rename it", quoted(c.name))
		case was != typeNames[c.kind]:
			if i < t.keys { // a key can't be NULL
				statements = append(statements, "delete from "+name)
			}
			statements = append(statements, fmt.Sprintf("alter table %s alter %s type %s using null", name, quoted(c.name), typeNames[c.kind]))
		}
		if !isOwn {
			t.created = append(t.created, c.name)
		}
		delete(types, c.name)
	}
	// A column that the user has dropped is no longer ours, even if one of that name returns.
	t.created = slices.DeleteFunc(t.created, func(former string) bool {
		return types[former] == "" && !slices.ContainsFunc(t.columns, func(c column) bool { return c.name == former })
	})
	for _, former := range t.created {
		if types[former] != "" {
			statements = append(statements, fmt.Sprintf("update %s set %s = null where %[2]s is not null", name, quoted(former)))
		}
	}
	return g.run(append(statements, "set local lock_timeout to default")...)
}
