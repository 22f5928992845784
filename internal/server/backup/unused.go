package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// A new cluster needs an unused destination. It would otherwise serve an empty state in the place of one that has
// only lost its nodes, and issue that one's ids, tokens and keys again.

// Clusters returns the ids of the clusters that have scheduled backups in a destination. It fails if it can't tell.
func Clusters(ctx context.Context, s Store) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, listSlowAfter)
	defer cancel()
	type listing struct {
		files []File
		err   error
	}
	listed := make(chan listing, 1)
	go func() { // a hung mount ignores the context
		files, err := s.List(ctx)
		if dir, isDir := s.(Dir); isDir && err == nil {
			err = checkMounted(string(dir), "/etc/fstab", "/proc/self/mounts")
		}
		listed <- listing{files, err}
	}()
	select {
	case l := <-listed:
		return clustersIn(l.files), l.err
	case <-ctx.Done():
		return nil, errors.New("it does not respond")
	}
}

func clustersIn(files []File) (clusters []string) {
	for _, f := range files {
		if n, generated := parseName(f.Name); generated && !n.Manual {
			clusters = append(clusters, n.Cluster)
		}
	}
	slices.Sort(clusters)
	return slices.Compact(clusters)
}

// reportEmptyStart raises an alarm if the cluster is about to take its first backup beside another's, from which it
// was not restored. If only observers have the destination, the voters may have bootstrapped before any of those ran.
func (s *schedule) reportEmptyStart(files []File) {
	clusters := clustersIn(files)
	wasRestored := s.applied() >= skipLeast
	if len(clusters) > 0 && !wasRestored && !slices.Contains(clusters, s.Host.Cluster()) {
		s.Host.BackupGap(fmt.Sprintf("this cluster has started empty, but %s has backups of the cluster %s; to continue that one, stop all nodes and run 'syncsh restore'",
			s.Store.Location(""), clusters[0]))
	}
}
