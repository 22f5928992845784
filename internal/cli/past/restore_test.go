package past

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/cli/backupfile"
	"github.com/syncsh/syncsh/internal/cli/clierr"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/history/restore"
	"github.com/syncsh/syncsh/internal/server/backup"
	"github.com/syncsh/syncsh/internal/server/backup/backuptest"
	"github.com/syncsh/syncsh/luafsm"
	"github.com/syncsh/syncsh/persist"
)

var clusterA, clusterB = strings.Repeat("a", 32), strings.Repeat("b", 32)

// A site is a backup directory, and the cluster that writes to it.
type site struct {
	*backuptest.Cluster
	dir string
}

// newSite returns a cluster that took its first backup an hour ago.
func newSite(t *testing.T) site {
	s := site{dir: t.TempDir()}
	s.Cluster = backuptest.NewCluster(t, backup.Dir(s.dir), clusterA, time.Now().Add(-time.Hour).Truncate(time.Second))
	s.Backup()
	return s
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (s site) logDir() string { return filepath.Join(s.dir, s.Timeline.String()) }

// uploadOrder uploads a piece with one entry of two calls, and returns its path.
func (s site) uploadOrder() string {
	s.Order(fmt.Sprint("first", s.Index()), fmt.Sprint("second", s.Index()))
	return filepath.Join(s.logDir(), s.Upload())
}

func corrupt(t *testing.T, path string) {
	content, err := os.ReadFile(path)
	noError(t, err)
	content[len(content)-12] ^= 1
	noError(t, os.WriteFile(path, content, 0o600))
}

// A restored is the outcome of a restore.
type restored struct {
	restore.Result
	warnings string
	users    []string
}

func tryRestore(t *testing.T, r RestoreRequest) (restored, error) {
	r.Reading = backupfile.Reading{TempDirs: []string{t.TempDir()}}
	defer func() {
		if left, _ := os.ReadDir(r.TempDirs[0]); len(left) > 0 {
			t.Errorf("%s was left behind", left[0].Name())
		}
	}()
	var o restore.Options
	point, err := PrepareRestore(t.Context(), r, &o)
	if err != nil {
		return restored{}, err
	}
	defer point.Remove()
	data := t.TempDir()
	target, err := restore.OpenTarget(data)
	if err != nil {
		t.Fatal(err)
	}
	result, err := restore.Backup(point.Path, target, "n1", "n1:7400", o)
	target.Close()
	if err != nil {
		return restored{}, err
	}
	p, err := Open(t.Context(), data, nil)
	noError(t, err)
	m, err := p.At(t.Context(), uint64(result.NextIndex-1))
	noError(t, err)
	return restored{result, strings.Join(point.Warnings, "\n"), slices.Sorted(maps.Keys(*m.Users()))}, nil
}

// expectState restores a source, and expects the state of c at an index.
func expectState(t *testing.T, c *backuptest.Cluster, source, at string, index uint64) restored {
	t.Helper()
	got, err := tryRestore(t, RestoreRequest{Source: source, At: at})
	if want := c.Digests[index].String(); err != nil || uint64(got.Index) != index || got.Digest != want {
		t.Errorf("restore at %q: index %d, digest %s, %v; want index %d, digest %s", at, got.Index, got.Digest, err, index, want)
	}
	return got
}

func expectRefusal(t *testing.T, source, at string, texts ...string) {
	t.Helper()
	got, err := tryRestore(t, RestoreRequest{Source: source, At: at})
	for _, text := range texts {
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("restore at %q: index %d, %v; want an error with %q", at, got.Index, err, text)
		}
	}
}

func expectVerdict(t *testing.T, source string, ok bool) *Report {
	t.Helper()
	v, err := Verify(t.Context(), source, nil)
	noError(t, err)
	if v.OK != ok {
		t.Errorf("verify says ok=%v, with the damage %v; want %v", v.OK, v.Damage, ok)
	}
	return v
}

// Every entry since the oldest backup can be restored, by its index and by its time.
func TestRestoreEveryPoint(t *testing.T) {
	s := newSite(t)
	times := map[uint64]time.Time{s.Index(): s.Now}
	for i := range 7 {
		s.Order(fmt.Sprint(i), "again")
		times[s.Index()] = s.Now
		switch i {
		case 1:
			s.Seal(luafsm.Digest{})
		case 2, 4, 6:
			s.Upload()
		case 3:
			s.Backup()
		}
	}
	if got := expectState(t, s.Cluster, s.dir, "", s.Index()); got.warnings != "" {
		t.Errorf("an intact destination has the warnings %q", got.warnings)
	}
	for index, at := range times {
		expectState(t, s.Cluster, s.dir, fmt.Sprint(index), index)
		expectState(t, s.Cluster, s.dir, at.Format(time.RFC3339), index)
	}
	if got, err := tryRestore(t, RestoreRequest{Source: s.dir, At: "5"}); err != nil || got.Index != 5 {
		t.Errorf("within an entry: index %d, %v", got.Index, err)
	}
	expectRefusal(t, s.dir, "2h", "does not go back", "restorable: index 2 to 16")
	expectRefusal(t, s.dir, "17", "does not exist yet", "restorable: index 2 to 16")
	v := expectVerdict(t, s.dir, true)
	if v.Pieces != 3 || len(v.Restorable) != 1 || v.Newest.Digest != s.Machine.Digest().String() || !v.Newest.Verified || len(v.Notes) > 0 {
		t.Errorf("verify reports %d pieces, the spans %v, the state %v and the notes %q", v.Pieces, v.Restorable, v.Newest, v.Notes)
	}
}

// A time after the last call or backup gives the newest state, and says so.
func TestRestoreBeyondTheEnd(t *testing.T) {
	s := newSite(t)
	for _, want := range []string{"has no log", "has no call after 1m"} {
		if got := expectState(t, s.Cluster, s.dir, "1m", s.Index()); !strings.Contains(got.warnings, want) {
			t.Errorf("the warnings are %q, want %q", got.warnings, want)
		}
		s.uploadOrder()
	}
}

// A piece that is missing or corrupt never leads to an older state. The advice works, and a later backup
// makes the newest state restorable again.
func TestRestoreAcrossHole(t *testing.T) {
	for name, damage := range map[string]func(t *testing.T, middle, last string){
		"missing":      func(t *testing.T, middle, _ string) { noError(t, os.Remove(middle)) },
		"corrupt":      func(t *testing.T, middle, _ string) { corrupt(t, middle) },
		"truncated":    func(t *testing.T, middle, _ string) { noError(t, os.Truncate(middle, 20)) },
		"corrupt tail": func(t *testing.T, middle, last string) { corrupt(t, middle); corrupt(t, last) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.uploadOrder()
			damage(t, s.uploadOrder(), s.uploadOrder())
			expectRefusal(t, s.dir, "", "restorable: index 2 to 4", "gap: index 5 to 8, the newest calls", "--at")
			expectRefusal(t, s.dir, "0s", "restorable: index 2 to 4")
			expectRefusal(t, s.dir, s.Now.Add(-time.Second).Format(time.RFC3339), "restorable: index 2 to 4")
			expectState(t, s.Cluster, s.dir, "4", 4)
			expectVerdict(t, s.dir, false)

			s.Backup()
			s.uploadOrder()
			expectState(t, s.Cluster, s.dir, "", 10)
			expectRefusal(t, s.dir, "6", "gap: index 5 to 7", "restorable: index 8 to 10")
			if v := expectVerdict(t, s.dir, name == "missing"); len(v.Restorable) != 2 {
				t.Errorf("verify lists the spans %v, want two", v.Restorable)
			}
		})
	}
}

// The log leads past a corrupt backup. The restore warns, and verify fails.
func TestRestorePastCorruptBackup(t *testing.T) {
	s := newSite(t)
	s.uploadOrder()
	name := s.Backup()
	corrupt(t, filepath.Join(s.dir, name))
	if got := expectState(t, s.Cluster, s.dir, "", s.Index()); !strings.Contains(got.warnings, name) {
		t.Errorf("the warnings %q don't name %s", got.warnings, name)
	}
	expectVerdict(t, s.dir, false)
}

// A replay that differs from the recorded digest stops a restore, even if the last frame has none.
func TestRestoreComparesDigests(t *testing.T) {
	s := newSite(t)
	s.uploadOrder()
	s.Order("a", "b")
	s.Seal(luafsm.Digest{1})
	s.Upload()
	expectState(t, s.Cluster, s.dir, "4", 4)
	expectRefusal(t, s.dir, "5", "does not give the cluster's state at index 5")
	expectRefusal(t, s.dir, "", "does not give the cluster's state at index 6", "syncsh at 6 --data "+s.logDir())
	expectVerdict(t, s.dir, false)

	accepted := filepath.Join(t.TempDir(), "accepted.snap") // as the error advises
	p, err := Open(t.Context(), s.logDir(), nil)
	noError(t, err)
	defer p.Close()
	noError(t, p.SaveBackup(t.Context(), 6, accepted, false))
	expectState(t, s.Cluster, accepted, "", 6)

	s.Order("c")
	s.Seal(luafsm.Digest{})
	s.Upload()
	expectRefusal(t, s.dir, "", "does not give the cluster's state at index 7")

	s.uploadOrder() // the node that had diverged has been repaired
	expectState(t, s.Cluster, s.dir, "", 9)
}

// A copy of a cluster writes to the same log. Neither its pieces nor its backups are restored.
func TestRestoreRefusesClone(t *testing.T) {
	t.Run("pieces", func(t *testing.T) {
		s := newSite(t)
		s.uploadOrder()
		clone := s.Copy()
		s.uploadOrder()
		clone.Order("other", "calls", "here")
		clone.Upload()
		expectRefusal(t, s.dir, "", "restorable: index 2 to 4")
		expectVerdict(t, s.dir, false)
		clone.Backup()
		expectRefusal(t, s.dir, "", "may be that of a copy")
	})
	t.Run("a backup that is ahead", func(t *testing.T) {
		s := newSite(t)
		clone := s.Copy()
		clone.Order(strings.Split("a b c d e f g h", " ")...)
		name := clone.Backup()
		s.uploadOrder()
		s.uploadOrder()
		expectRefusal(t, s.dir, "", "can't be restored")
		noError(t, os.Remove(filepath.Join(s.dir, name)))
		expectState(t, s.Cluster, s.dir, "", s.Index())
	})
	t.Run("a backup within the log", func(t *testing.T) {
		s := newSite(t)
		clone := s.Copy()
		clone.Order("other", "calls")
		clone.Backup()
		s.uploadOrder()
		s.uploadOrder()
		expectRefusal(t, s.dir, "", "does not give the cluster's state")
	})
}

// Two nodes have uploaded the same entries in different pieces. One copy may be corrupt.
func TestRestoreOverlappingPieces(t *testing.T) {
	s := newSite(t)
	other := s.Copy()
	for i := range 6 {
		s.Order(fmt.Sprint(i))
		other.Order(fmt.Sprint(i))
		if i%2 == 1 {
			s.Upload()
		}
		if i == 2 {
			other.Upload()
		}
	}
	longer := other.Upload()
	expectState(t, s.Cluster, s.dir, "", s.Index())
	if v := expectVerdict(t, s.dir, true); v.Pieces != 5 {
		t.Errorf("verify has checked %d pieces, want 5", v.Pieces)
	}
	corrupt(t, filepath.Join(s.logDir(), longer))
	expectState(t, s.Cluster, s.dir, "", s.Index())
	expectVerdict(t, s.dir, false)
}

// The cluster merges pieces after a reader has listed them.
func TestReadWhileMerging(t *testing.T) {
	s := newSite(t)
	merger := s.Copy()
	var sources []string
	for i := range 3 {
		s.Order(fmt.Sprint(i))
		sources = append(sources, filepath.Join(s.logDir(), s.Upload()))
		merger.Order(fmt.Sprint(i))
		merger.Seal(merger.Machine.Digest())
	}
	p, err := Open(t.Context(), s.dir, nil)
	noError(t, err)
	defer p.Close()
	merger.Upload()
	for _, path := range sources {
		noError(t, os.Remove(path))
	}
	m, verified, err := p.VerifiedAt(t.Context(), s.Index())
	if err != nil || !verified || m.Digest() != s.Machine.Digest() {
		t.Errorf("verified=%v, %v, %v; want the cluster's state", verified, err, p.TakeDoubts())
	}
}

// No command chooses among clusters, but verify checks them all. A log without a backup is no candidate.
func TestSeveralClusters(t *testing.T) {
	s := newSite(t)
	last := s.uploadOrder()
	second := backuptest.NewCluster(t, backup.Dir(s.dir), clusterB, s.Now.Add(time.Minute))
	if got := expectState(t, s.Cluster, s.dir, "", s.Index()); !strings.Contains(got.warnings, second.Timeline.String()) {
		t.Errorf("the warnings %q don't name the later log", got.warnings)
	}
	second.Backup()
	second.Order("other")
	second.Upload()
	secondLog := filepath.Join(s.dir, second.Timeline.String())
	expectRefusal(t, s.dir, "", "2 clusters")
	expectRefusal(t, s.dir, "4", "2 clusters")
	expectState(t, s.Cluster, s.logDir()+"/", "", s.Index())
	expectState(t, second, secondLog, "", second.Index())
	expectRefusal(t, secondLog, s.Now.Format(time.RFC3339), "does not go back", s.logDir()+" has index 2 to 4")
	if v := expectVerdict(t, s.dir, true); len(v.Clusters) != 2 {
		t.Errorf("verify has checked %d clusters, want 2", len(v.Clusters))
	}
	corrupt(t, last)
	expectVerdict(t, s.dir, false)
	expectVerdict(t, secondLog, true)
}

// A cluster that was put back to an earlier copy has a second line. That is chosen once it has passed the
// first, and only while the first is silent.
func TestSecondLine(t *testing.T) {
	s := newSite(t)
	reverted := s.Copy()
	s.uploadOrder()
	reverted.Timeline.Number = 2
	reverted.Now = s.Now.Add(time.Minute)
	reverted.Begin()
	reverted.Backup()
	reverted.Order("a")
	reverted.Upload()
	expectRefusal(t, s.dir, "", "several pasts")
	reverted.Order("b", "c", "d", "e")
	reverted.Upload()
	if got := expectState(t, reverted, s.dir, "", reverted.Index()); !strings.Contains(got.warnings, s.logDir()) {
		t.Errorf("the warnings %q don't name the first line", got.warnings)
	}
	expectState(t, s.Cluster, s.logDir(), "", s.Index())
	s.Now = reverted.Now
	s.uploadOrder()
	expectRefusal(t, s.dir, "", "several pasts")
}

// Each restore starts above the one before, whichever point or file it takes, and above every other cluster.
// The cluster was idle for long before its oldest backup, whose name thus has a much later time than its state.
func TestRestoresStartEverHigher(t *testing.T) {
	s := site{dir: t.TempDir()}
	s.Cluster = backuptest.NewCluster(t, backup.Dir(s.dir), clusterA, time.Now().Add(-3*time.Hour))
	s.Now = s.Now.Add(time.Hour)
	oldest := filepath.Join(s.dir, s.Backup())
	s.Now = s.Now.Add(time.Hour)
	s.uploadOrder()
	newest := filepath.Join(s.dir, s.Backup())
	s.uploadOrder()
	var previous restored
	for i, r := range []RestoreRequest{{Source: s.dir, At: "2"}, {Source: s.dir}, {Source: oldest}, {Source: newest}, {Source: s.dir, At: "3"}} {
		time.Sleep(2 * time.Millisecond) // the skip counts milliseconds
		got, err := tryRestore(t, r)
		if err != nil || got.NextIndex <= previous.NextIndex {
			t.Errorf("restore %d starts at %d, after one at %d; %v", i+1, got.NextIndex, previous.NextIndex, err)
		}
		if named := r.Source != s.dir; named != strings.Contains(got.warnings, "restore "+s.logDir()) {
			t.Errorf("restore %d has the warnings %q", i+1, got.warnings)
		}
		previous = got
	}
	successor := backuptest.NewCluster(t, backup.Dir(s.dir), clusterB, time.Now().Add(-time.Minute))
	noError(t, successor.Machine.Rebase(1<<45))
	successor.Backup()
	for _, source := range []string{s.logDir(), oldest} {
		if got, err := tryRestore(t, RestoreRequest{Source: source}); err != nil || got.NextIndex < 1<<45 {
			t.Errorf("%s starts at %d, below the other cluster; %v", source, got.NextIndex, err)
		}
	}
}

// An earlier point gets the newest logins, or the restore fails.
func TestRestoreTakesNewestUsers(t *testing.T) {
	s := newSite(t)
	key := make([]byte, 32)
	early := s.Commit(command.AppendSetUser(nil, 0, 0, "leaver", key, key, []string{"read"}))
	s.Upload()
	s.Commit(command.AppendSetUser(nil, 0, 0, "leaver", nil, nil, nil), command.AppendSetUser(nil, 0, 0, "joiner", key, key, []string{"call:shop"}))
	last := s.Upload()
	request := RestoreRequest{Source: s.dir, At: fmt.Sprint(early), Users: true}
	if got, err := tryRestore(t, request); err != nil || uint64(got.Index) != early || !slices.Equal(got.users, []string{"joiner"}) {
		t.Errorf("index %d with the users %q, %v; want index %d with joiner", got.Index, got.users, err, early)
	}
	corrupt(t, filepath.Join(s.logDir(), last))
	if got, err := tryRestore(t, request); err == nil || !strings.Contains(err.Error(), "restore without it") {
		t.Errorf("without the newest state: the users %q, %v", got.users, err)
	}
}

// useAsS3 makes every S3 URL open the given store.
func useAsS3(t *testing.T, store backup.Store) {
	open := backup.OpenS3
	t.Cleanup(func() { backup.OpenS3 = open })
	backup.OpenS3 = func(string) (backup.Store, error) { return store, nil }
}

// A busy day has one backup at its start, 17 merged pieces, and the 60 that have not been merged yet.
// A restore downloads each once, even if it replays them twice.
func TestRequestsForBusyDay(t *testing.T) {
	store := backuptest.NewMemory()
	useAsS3(t, store)
	c := backuptest.NewCluster(t, store, clusterA, time.Now().Add(-24*time.Hour))
	c.Backup()
	for i := range 17 + 60 {
		for frame := 0; frame == 0 || (i < 17 && frame < 20); frame++ {
			c.Order(fmt.Sprint(i, frame), "again")
			c.Seal(c.Machine.Digest())
		}
		c.Upload()
	}
	for _, r := range []RestoreRequest{{}, {At: "1m"}, {At: fmt.Sprint(c.Index() - 1), Users: true}} {
		r.Source = "s3://backups/shop"
		before := store.Requests()
		got, err := tryRestore(t, r)
		if requests := store.Requests() - before; err != nil || uint64(got.Index) < c.Index()-1 || requests > 100 {
			t.Errorf("restore at %q: index %d of %d with %d requests, %v; want at most 100", r.At, got.Index, c.Index(), requests, err)
		}
	}
}

// A truncatingStore delivers only the first bytes of each piece, as a failing proxy might.
type truncatingStore struct {
	backup.Store
	inLog bool
}

func (s truncatingStore) Sub(name string) backup.Store {
	return truncatingStore{s.Store.Sub(name), true}
}

func (s truncatingStore) Open(ctx context.Context, name string) (io.ReadCloser, int64, error) {
	r, size, err := s.Store.Open(ctx, name)
	if err == nil && s.inLog {
		r = io.NopCloser(io.LimitReader(r, size/2))
	}
	return r, size, err
}

// A failed download is neither corruption nor a gap.
func TestFailedDownloadIsNoDamage(t *testing.T) {
	store := backuptest.NewMemory()
	useAsS3(t, truncatingStore{Store: store})
	c := backuptest.NewCluster(t, store, clusterA, time.Now().Add(-time.Hour))
	c.Backup()
	c.Order("a")
	c.Upload()
	expectRefusal(t, "s3://backups/shop", "", "but the listing says")
	if v, err := Verify(t.Context(), "s3://backups/shop", nil); err == nil || errors.Is(err, persist.ErrDamage) {
		t.Errorf("verify: %v, %v; want an error about the download", v, err)
	}
}

func TestInterruptedRestoreBlamesNoBackup(t *testing.T) {
	s := newSite(t)
	s.uploadOrder()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	p, err := Open(ctx, s.dir, nil)
	noError(t, err)
	defer p.Close()
	cancel()
	_, err = p.At(ctx, s.Index())
	if !errors.Is(err, context.Canceled) || strings.Contains(err.Error(), "does not go back") || len(p.Doubts) > 0 {
		t.Errorf("an interrupted replay returned %v, with the doubts %v", err, p.Doubts)
	}
	request := RestoreRequest{TempDirs: []string{t.TempDir()}, Source: s.dir}
	if _, err := PrepareRestore(ctx, request, &restore.Options{}); !errors.Is(err, clierr.ErrInterrupted) {
		t.Errorf("an interrupted restore returned %v", err)
	}
}
