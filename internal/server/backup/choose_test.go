package backup

import (
	"io"
	"os"
	"testing"
	"time"

	"github.com/syncsh/syncsh/persist"
	"github.com/syncsh/syncsh/raft"
)

// sampleFile describes a file in a directory of backups.
type sampleFile struct {
	file    string
	hour    int // the hour of the file's modification time
	index   uint64
	member  raft.ID // the id of the only member in the backup's configuration; 0 makes the file empty
	removed []raft.ID
}

// scheduledSample returns a sample file that is named like a scheduled backup of the given cluster.
// The backup's only member has id 1 for our own cluster, and id 2 for the foreign cluster.
func scheduledSample(cluster string, hour int, index uint64) sampleFile {
	return sampleFile{file: backupName(cluster, hour, index).String(), index: index, member: map[string]raft.ID{ours: 1, theirs: 2}[cluster]}
}

func (s sampleFile) write(t *testing.T, dir Dir) {
	path := dir.Location(s.file)
	err := os.WriteFile(path, nil, 0o600)
	if s.member != 0 {
		config := raft.Configuration{Members: []raft.Member{{ID: s.member, Role: raft.Voter, Name: "n1"}}, Removed: s.removed}
		_, err = persist.WriteSnapshotFile(path, raft.SnapshotMeta{Index: raft.Index(s.index), Term: 1, Config: config}, func(io.Writer) error { return nil })
	}
	if err == nil {
		err = os.Chtimes(path, noon, noon.Add(time.Duration(s.hour)*time.Hour))
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestChoose(t *testing.T) {
	for name, c := range map[string]struct {
		files     []sampleFile // the first file is the one that should be chosen
		clusters  int
		ambiguous bool
		ignored   int
	}{
		"by index, whatever the clock said": {files: []sampleFile{scheduledSample(ours, 1, 10), scheduledSample(ours, 9000, 9)}, clusters: 1},
		"a restored cluster":                {files: []sampleFile{scheduledSample(theirs, 3, 9001), scheduledSample(theirs, 2, 9000), scheduledSample(ours, 1, 10)}, clusters: 2},
		"a cluster bootstrapped empty":      {files: []sampleFile{scheduledSample(theirs, 2, 3), scheduledSample(ours, 1, 10)}, clusters: 2, ambiguous: true},
		"after a drill":                     {files: []sampleFile{scheduledSample(ours, 3, 20), scheduledSample(theirs, 2, 9000), scheduledSample(ours, 1, 10)}, clusters: 2, ambiguous: true},
		"a drill that lasted":               {files: []sampleFile{scheduledSample(theirs, 4, 9001), scheduledSample(ours, 3, 20), scheduledSample(theirs, 2, 9000)}, clusters: 2, ambiguous: true},

		"an old custom name, copied later":    {files: []sampleFile{scheduledSample(ours, 1, 10), {"old.snap", 5, 9, 1, nil}}, clusters: 1},
		"a new custom name with an old time":  {files: []sampleFile{{"new.snap", -5, 11, 1, nil}, scheduledSample(ours, 1, 10)}, clusters: 1},
		"a custom name without the suffix":    {files: []sampleFile{{"nightly", 2, 11, 1, nil}, scheduledSample(ours, 1, 10)}, clusters: 1},
		"only custom names":                   {files: []sampleFile{{"a.snap", 1, 11, 1, nil}, {"b.snap", 2, 10, 1, nil}}, clusters: 1},
		"custom names, all members replaced":  {files: []sampleFile{{"a.snap", 1, 11, 3, []raft.ID{1}}, {"b.snap", 2, 10, 1, nil}}, clusters: 1},
		"a custom name of an earlier cluster": {files: []sampleFile{scheduledSample(ours, 1, 9000), {"old.snap", -5, 9, 2, nil}}, clusters: 2},
		"the same, copied later":              {files: []sampleFile{{"old.snap", 5, 9, 2, nil}, scheduledSample(ours, 1, 9000)}, clusters: 2, ambiguous: true},
		"a custom name from a drill":          {files: []sampleFile{scheduledSample(ours, 3, 20), {"drill.snap", 2, 9000, 2, nil}}, clusters: 2, ambiguous: true},

		"an unreadable file that is older":      {files: []sampleFile{scheduledSample(ours, 1, 10), {file: "empty.snap"}}, clusters: 1, ignored: 1},
		"an unreadable file that may be newest": {files: []sampleFile{{file: "empty.snap", hour: 2}, scheduledSample(ours, 1, 10)}, clusters: 1},
		"files that are not backups": {clusters: 1, files: []sampleFile{
			scheduledSample(ours, 1, 10), {backupName(ours, 2, 11).String() + partialSuffix, 2, 11, 1, nil}, {".hidden.snap", 2, 11, 1, nil}, {file: "notes.txt", hour: 2},
		}},
	} {
		dir := Dir(t.TempDir())
		for _, f := range c.files {
			f.write(t, dir)
		}
		files, err := dir.List(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		got := Choose(t.Context(), dir, files)
		if got.File != c.files[0].file || len(got.Latest) != c.clusters || got.Ambiguous != c.ambiguous || len(got.Ignored) != c.ignored {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
