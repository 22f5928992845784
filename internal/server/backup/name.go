package backup

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Suffix ends the name of every backup.
const Suffix = ".snap"

const timeLayout = "20060102T150405Z"

// Name holds the fields encoded in a backup's file name.
type Name struct {
	Time    time.Time
	Cluster string
	Index   uint64
	Manual  bool // taken by `syncsh backup`; exempt from retention
}

func (n Name) String() string {
	manual := ""
	if n.Manual {
		manual = "-manual"
	}
	return fmt.Sprintf("syncsh-%s-%s-%d%s%s", n.Time.UTC().Format(timeLayout), n.Cluster, n.Index, manual, Suffix)
}

var namePattern = regexp.MustCompile(`^syncsh-(\w{16})-([0-9a-f]{32})-(\d+)(-manual)?\.snap$`)

// parseName accepts exactly what Name.String returns.
func parseName(file string) (Name, bool) {
	m := namePattern.FindStringSubmatch(file)
	if m == nil {
		return Name{}, false
	}
	n := Name{Cluster: m[2], Manual: m[4] != ""}
	n.Time, _ = time.Parse(timeLayout, m[1])
	n.Index, _ = strconv.ParseUint(m[3], 10, 64)
	return n, n.String() == file
}

// compare orders one cluster's backups by log index, because clocks can be wrong.
func compare(a, b Name) int { return cmp.Or(cmp.Compare(a.Index, b.Index), a.Time.Compare(b.Time)) }

// scheduled returns a cluster's scheduled backups, oldest first.
func scheduled(files []File, cluster string) (names []Name) {
	for _, f := range files {
		if n, ok := parseName(f.Name); ok && n.Cluster == cluster && !n.Manual {
			names = append(names, n)
		}
	}
	slices.SortFunc(names, compare)
	return names
}

// expired returns the files to delete once the verified backup has been stored: the
// cluster's interrupted uploads, and its oldest scheduled backups beyond the keep limit.
func expired(files []File, verified Name, keep int) (doomed []string) {
	older := slices.DeleteFunc(scheduled(files, verified.Cluster), func(n Name) bool { return n.String() == verified.String() || n.Index > verified.Index })
	for _, n := range older[:max(len(older)-(keep-1), 0)] {
		doomed = append(doomed, n.String())
	}
	for _, f := range files {
		stem, partial := strings.CutSuffix(f.Name, partialSuffix)
		if n, ok := parseName(stem); partial && ok && n.Cluster == verified.Cluster && !n.Manual && compare(n, verified) < 0 {
			doomed = append(doomed, f.Name)
		}
	}
	return doomed
}

// Newest returns the name of the newest backup in files, or "" if there is none. It also
// returns the number of clusters that have backups. Backups of different clusters are
// compared by time. For a .snap file with a custom name, the modification time is used.
func Newest(files []File) (name string, clusters int) {
	var candidates []File
	for _, f := range files {
		if _, ok := parseName(f.Name); !ok && strings.HasSuffix(f.Name, Suffix) && !strings.HasPrefix(f.Name, ".") {
			candidates = append(candidates, f)
		}
	}
	latest := lastOfEachCluster(files)
	for _, n := range latest {
		candidates = append(candidates, File{n.String(), n.Time})
	}
	if len(candidates) == 0 {
		return "", 0
	}
	newest := slices.MaxFunc(candidates, func(a, b File) int { return cmp.Or(a.Modified.Compare(b.Modified), cmp.Compare(a.Name, b.Name)) })
	return newest.Name, len(latest)
}

// Rivals returns each cluster's last backup, newest first. It returns nil if the backup
// named by newest is clearly the right one to restore.
//
// The choice is clear if that backup's cluster could have been restored from each of the
// other clusters: its backups begin after theirs end, and at a higher index. This rules out
// a cluster that was bootstrapped empty by mistake, or that ran alongside production as a
// drill.
func Rivals(files []File, newest string) []Name {
	chosen, ok := parseName(newest)
	if !ok {
		return nil
	}
	began := chosen.Time
	for _, f := range files {
		if n, ok := parseName(f.Name); ok && n.Cluster == chosen.Cluster && n.Time.Before(began) {
			began = n.Time
		}
	}
	last := lastOfEachCluster(files)
	if !slices.ContainsFunc(last, func(n Name) bool {
		return n.Cluster != chosen.Cluster && (n.Index > chosen.Index || n.Time.After(began))
	}) {
		return nil
	}
	return last
}

// lastOfEachCluster returns each cluster's backup with the highest index, newest first.
func lastOfEachCluster(files []File) []Name {
	last := map[string]Name{}
	for _, f := range files {
		if n, ok := parseName(f.Name); ok && compare(n, last[n.Cluster]) > 0 {
			last[n.Cluster] = n
		}
	}
	return slices.SortedFunc(maps.Values(last), func(a, b Name) int { return cmp.Compare(b.String(), a.String()) })
}
