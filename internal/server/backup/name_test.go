package backup

import (
	"slices"
	"strings"
	"testing"
	"time"
)

var (
	ours, theirs = strings.Repeat("a", 32), strings.Repeat("b", 32)
	noon         = time.Date(2026, 11, 23, 12, 0, 0, 0, time.UTC)
)

func named(cluster string, hour int, index uint64) Name {
	return Name{Time: noon.Add(time.Duration(hour) * time.Hour), Cluster: cluster, Index: index}
}

func filesOf(names ...string) (files []File) {
	for _, name := range names {
		files = append(files, File{Name: name, Modified: noon})
	}
	return files
}

func TestExpired(t *testing.T) {
	manual := named(ours, -9, 1)
	manual.Manual = true
	wrongClock, second, third, verified := named(ours, 9000, 9), named(ours, 1, 10), named(ours, 2, 11), named(ours, 3, 100)
	files := filesOf(
		third.String(), wrongClock.String(), verified.String(), second.String(), second.String()+partialSuffix,
		// None of these may ever go.
		manual.String(), named(theirs, -9, 1).String(), named(theirs, -9, 1).String()+partialSuffix, "backup.snap", "copy of "+second.String(),
		second.String()+".gpg", named(ours, 4, 101).String(), named(ours, 4, 102).String()+partialSuffix, "syncsh-20261399T000000Z-"+ours+"-1.snap",
	)
	for keep, want := range map[int][]string{
		1:  {wrongClock.String(), second.String(), third.String()},
		3:  {wrongClock.String()},
		24: nil,
	} {
		if got, want := expired(files, verified, keep), append(want, second.String()+partialSuffix); !slices.Equal(got, want) {
			t.Errorf("keep %d: %q, want %q", keep, got, want)
		}
	}
}

func TestNewest(t *testing.T) {
	for name, c := range map[string]struct {
		files    []string // the first is the newest
		clusters int
	}{
		"by index, whatever the clock said": {[]string{named(ours, 1, 10).String(), named(ours, 9000, 9).String()}, 1},
		"between clusters by time":          {[]string{named(theirs, 2, 5).String(), named(ours, 1, 10).String()}, 2},
		"named by the user":                 {[]string{"monday.snap", named(ours, -1, 10).String(), "notes.txt"}, 1},
		"never an unfinished one":           {[]string{"", named(ours, 1, 10).String() + partialSuffix, ".hidden.snap"}, 0},
	} {
		if got, clusters := Newest(filesOf(c.files...)); got != c.files[0] || clusters != c.clusters {
			t.Errorf("%s: %q of %d clusters", name, got, clusters)
		}
	}
}

func TestRivals(t *testing.T) {
	for name, c := range map[string]struct {
		backups []Name // the first is the newest
		rivals  int
	}{
		"one cluster":         {[]Name{named(ours, 2, 20), named(ours, 1, 10)}, 0},
		"restored":            {[]Name{named(theirs, 3, 9001), named(theirs, 2, 9000), named(ours, 1, 10)}, 0},
		"bootstrapped empty":  {[]Name{named(theirs, 2, 3), named(ours, 1, 10)}, 2},
		"after a drill":       {[]Name{named(ours, 3, 20), named(theirs, 2, 9000), named(ours, 1, 10)}, 2},
		"a drill that lasted": {[]Name{named(theirs, 4, 9001), named(ours, 3, 20), named(theirs, 2, 9000)}, 2},
	} {
		var files []File
		for _, n := range c.backups {
			files = append(files, File{Name: n.String()})
		}
		if got := Rivals(files, files[0].Name); len(got) != c.rivals || got != nil && got[0] != c.backups[0] {
			t.Errorf("%s: %v", name, got)
		}
	}
}
