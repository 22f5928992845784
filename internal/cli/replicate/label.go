package replicate

// This file describes a copy in a comment on its primary key, which a dump of that one table keeps. A restore adds
// the key only after the rows, so a job never writes to a table that is half restored. The rest of the comment
// is the user's.

import (
	"encoding/json"
	"slices"
	"strings"
	"time"
)

const (
	labelPrefix = "Written by 'syncsh replicate': "
	// primaryKeyOf selects the primary key c of the table that is the statement's first parameter.
	primaryKeyOf = "pg_constraint c where c.conrelid = $1::regclass and c.contype = 'p'"
)

// A label has what a job needs to continue with a restored table.
type label struct {
	Source  string   `json:"source"`
	Cluster string   `json:"cluster"`
	Created []string `json:"created"` // see stored
	Filled  []string `json:"filled"`  // those of Created that were in the layout
	Omitted []string `json:"omitted,omitempty"`
}

func (l label) String() string {
	text, _ := json.Marshal(l) // strings can't fail
	return labelPrefix + string(text)
}

// cutLabel splits a comment around its label.
func cutLabel(comment string) (before string, l label, after string, found bool) {
	for end := 0; ; {
		at := strings.Index(comment[end:], labelPrefix)
		if at < 0 {
			return comment, label{}, "", false
		}
		start := end + at
		end = start + len(labelPrefix)
		d := json.NewDecoder(strings.NewReader(comment[end:]))
		var decoded label
		if d.Decode(&decoded) == nil && decoded.Source != "" {
			return comment[:start], decoded, comment[end+int(d.InputOffset()):], true
		}
	}
}

// withLabel returns a comment with its label replaced, or added as a last paragraph.
func withLabel(comment string, l label) string {
	before, _, after, found := cutLabel(comment)
	if !found && before != "" {
		before += "\n\n"
	}
	return before + l.String() + after
}

func (g *target) keyComment(t *table) (string, error) {
	return g.value("select obj_description(c.oid, 'pg_constraint') from "+primaryKeyOf, t.relation())
}

// readLabel sets t.label, if the table has one.
func (g *target) readLabel(t *table) error {
	comment, err := g.keyComment(t)
	_, t.label, _, _ = cutLabel(comment)
	return err
}

// recognizeByLabel accepts a table that statusTable lacks, if it was restored from a dump of this copy.
func (t *table) recognizeByLabel() error {
	if t.label.Source != asText(t.text) || t.label.Cluster == "" {
		return foreignTable(t.relation())
	}
	t.restored = true
	t.cluster = t.label.Cluster
	t.created = slices.Clone(t.label.Created)
	t.withheld = t.label.Omitted
	return nil
}

// recordRestored gives each restored table a row in statusTable, which shows that its age is unknown.
func (g *target) recordRestored() error {
	for _, t := range g.tables {
		if !t.restored {
			continue
		}
		_, err := g.exec("insert into "+statusTable+" values ($1::regclass, $2, $3, 0, 'epoch', null, $4)", t.relation(), asText(t.text), t.cluster, jsonList(t.created))
		if err == nil && t.withheld != nil {
			err = g.recordWithheld(t)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// recordLabel brings a table's label up to date in a session's first round. Later, it puts back a label that the user's
// comment has replaced. Only the table's owner can do either.
func (g *target) recordLabel(t *table, cluster string) error {
	if !t.exists || (t.current && time.Since(t.labelAt) < labelPause) {
		return nil
	}
	t.labelAt = time.Now()
	next := label{Source: asText(t.text), Cluster: cluster, Created: t.created, Omitted: t.omitted}
	for _, c := range t.columns {
		next.Filled = append(next.Filled, c.name)
	}
	comment, err := g.keyComment(t)
	labelled := withLabel(comment, next)
	if err != nil || labelled == comment {
		return err
	}
	statement, err := g.value("select format('comment on constraint %I on %s is %L', c.conname, c.conrelid::regclass, $2::text) from "+primaryKeyOf+
		" and pg_has_role((select relowner from pg_class where oid = c.conrelid), 'usage')", t.relation(), labelled)
	if err != nil || statement == "" {
		return err
	}
	return g.run(statement)
}
