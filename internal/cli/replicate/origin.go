package replicate

// This file keeps a copy with the cluster that it came from. After a restore, the copy is the only record of the
// lost calls.

import (
	"fmt"
	"slices"
	"strings"
)

// wentBackMark follows a cluster's id in statusTable, once that cluster was found behind the copy.
const wentBackMark = " (before it went back from index "

// checkCluster refuses to overwrite the copy of another cluster, or to copy an omitted field.
func (s *session) checkCluster() error {
	s.meet(s.client) // its node may have had no cluster when it was dialed
	cluster := s.client.ClusterID()
	replace := s.Replace && !s.hasCommitted && cluster == s.firstCluster
	// A standby has met the cluster before it went back, so its flag was meant for an earlier occasion.
	replaceOwn := replace && !s.hasStoodBy
	for _, t := range s.tables {
		if t.cluster == cluster && s.catalogIndex < t.index && !replaceOwn {
			if err := s.target.disown(t); err != nil {
				return err
			}
		}
	}
	for _, t := range s.tables {
		wentBack := strings.HasPrefix(t.cluster, cluster+wentBackMark)
		mayOverwrite := replaceOwn || (replace && !wentBack)
		if !t.isNew() && t.cluster != cluster && !mayOverwrite {
			return refusef("%s is a copy from the cluster %s, and this is %s; to overwrite it, start the command with --replace", t.relation(), t.cluster, cluster)
		}
		if t.staged {
			continue
		}
		if err := t.checkOmitted(replace); err != nil {
			return err
		}
	}
	return nil
}

// disown records that the cluster has lost calls that a table has. It counts as another cluster from then on, even
// when its index has passed the table's again.
func (g *target) disown(t *table) error {
	t.cluster = fmt.Sprintf("%s%s%d)", t.cluster, wentBackMark, t.index)
	if g.open { // the mark must outlast the round, which is about to be refused
		g.open = false
		if err := g.run("rollback"); err != nil {
			return err
		}
	}
	_, err := g.exec("update "+statusTable+" set cluster = $2 where relation = $1::regclass", t.relation(), t.cluster)
	return err
}

// hasCopiesFrom reports whether all tables were last copied from a cluster.
func (g *target) hasCopiesFrom(cluster string) bool {
	return !slices.ContainsFunc(g.tables, func(t *table) bool { return t.isNew() || t.cluster != cluster })
}
